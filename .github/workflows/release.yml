# Publishes the release of a tag; docs/releases.md has the steps. actionlint checks this file; it has not run on GitHub yet.
name: release

on:
  push:
    tags: ["v[0-9]*"]

permissions: {}

jobs:
  tests:
    permissions:
      contents: read
    uses: ./.github/workflows/nightly.yml

  release:
    needs: tests
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    environment: release # has the secrets and the variables
    permissions:
      contents: write # the release and its files
    env:
      IMAGE: ${{ vars.IMAGE }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the notes list the commits since the last tag
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          check-latest: true
          cache: false # a release uses nothing that another run has written
      - uses: docker/setup-buildx-action@v3
      - uses: anchore/sbom-action/download-syft@v0
      - uses: goreleaser/goreleaser-action@v6
        with:
          version: "~> v2"
          install-only: true
      - name: Build, sign and publish
        env:
          GITHUB_TOKEN: ${{ github.token }}
          REGISTRY_USER: ${{ vars.REGISTRY_USER }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
          PRIVATE_KEY: ${{ secrets.SIGNING_KEY }}
          SIGNING_KEY: ${{ runner.temp }}/signing-key
        run: |
          : "${IMAGE:?see docs/releases.md}" "${PRIVATE_KEY:?see docs/releases.md}"
          trap 'rm -f "$SIGNING_KEY"; docker logout "${IMAGE%%/*}"' EXIT
          (umask 077 && printenv PRIVATE_KEY >"$SIGNING_KEY")
          printenv REGISTRY_PASSWORD | docker login --username "$REGISTRY_USER" --password-stdin "${IMAGE%%/*}"
          unset PRIVATE_KEY REGISTRY_PASSWORD
          goreleaser release --clean
