# Runs stages of .ci/run, each on a machine of its own. actionlint checks this file; it has not run on GitHub yet.
name: stages

on:
  workflow_call:
    inputs:
      stages: {description: a list in JSON, type: string, required: true}

permissions:
  contents: read

jobs:
  stage:
    name: ${{ matrix.stage }}
    strategy:
      fail-fast: false
      matrix:
        stage: ${{ fromJSON(inputs.stages) }}
    runs-on: ubuntu-24.04
    # test-nodes takes more than two hours on two cores.
    timeout-minutes: ${{ matrix.stage == 'test-nodes' && 300 || 90 }}
    # The stages install packages of Debian 12 as root, and test hosts boot its systemd. They need namespaces and cgroups, and
    # directories that are not on an overlay.
    container:
      image: golang:1.27-bookworm
      options: --privileged --cgroupns=host --init --shm-size=2g
      volumes:
        - /tmp
        - /var/cache/etcdha-lab
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # a story builds the last released commit
          persist-credentials: false
      - name: Prepare the container
        run: |
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
          echo GOCACHE=/go/cache >>"$GITHUB_ENV"
      - uses: actions/cache@v4
        with:
          path: |
            /go/cache
            /go/pkg/mod
          key: go-${{ matrix.stage }}-${{ hashFiles('**/go.sum') }}
          restore-keys: go-${{ matrix.stage }}-
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
          generate-run-shell: false
      - uses: actions/setup-node@v5 # for Azurite
        with:
          node-version: 26
      - run: .ci/run ${{ matrix.stage }}
      - uses: actions/upload-artifact@v4
        if: ${{ !cancelled() }}
        with:
          name: ${{ matrix.stage }}
          path: |
            bin/events
            bin/screenshots
          if-no-files-found: ignore
