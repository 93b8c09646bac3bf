# How a release is made; docs/releases.md has the steps. e2e/install installs what this file builds.
version: 2

project_name: etcdha
dist: bin/release

snapshot:
  version_template: '{{ envOrDefault "DIST_VERSION" (printf "%s-SNAPSHOT-%s" .Version .ShortCommit) }}' # see deploy/release/dist.sh

before:
  hooks:
    # The chart runs the image of its own release.
    - '{{ if .IsSnapshot }}true{{ else }}grep -qx "appVersion: \"{{ .Version }}\"" deploy/helm/etcdha/Chart.yaml{{ end }}'
    - deploy/release/files.sh bin/files

builds:
  - main: ./cmd/etcdha
    env: [CGO_ENABLED=0]
    flags: [-trimpath]
    ldflags: ["-s -w -X main.version=v{{ .Version }}"]
    # The same commit gives the same bytes.
    mod_timestamp: "{{ .CommitTimestamp }}"
    targets: [linux_amd64, linux_arm64, darwin_amd64, darwin_arm64]

archives:
  - name_template: "{{ .ProjectName }}_{{ .Version }}_{{ .Os }}_{{ .Arch }}"
    files:
      - {src: bin/files/doc, dst: .}
      - {src: bin/files/share, dst: share}
      - {src: bin/files/etcdha.service, dst: etcdha.service}
      - {src: deploy/systemd/config.yaml, dst: config.yaml}
      - {src: deploy/config.example.yaml, dst: config.example.yaml}

nfpms:
  # The name of a pre-release would have a ~, which GitHub replaces. SHA256SUMS would then name another file.
  - file_name_template: '{{ replace .ConventionalFileName "~" "-" }}'
    formats: [deb, rpm]
    vendor: etcdha
    maintainer: etcdha maintainers <maintainers@etcdha.invalid>
    homepage: https://github.com/etcdha/etcdha
    description: Backups, restores and membership changes of etcd under Kubernetes
    license: Apache-2.0
    section: admin
    bindir: /usr/bin
    mtime: "{{ .CommitDate }}"
    contents:
      - src: deploy/systemd/etcdha.service
        dst: /usr/lib/systemd/system/etcdha.service
      # The service may read them, and nobody else: there may be secrets. Root acts on them, so the service must not own them.
      - dst: /etc/etcdha
        type: dir
        file_info: {mode: 0750, owner: root, group: etcdha}
      - src: deploy/systemd/config.yaml
        dst: /etc/etcdha/config.yaml
        type: config|noreplace
        file_info: {mode: 0640, owner: root, group: etcdha}
      - src: deploy/config.example.yaml
        dst: /usr/share/etcdha/config.example.yaml
      - src: deploy/prometheus/etcdha.rules.yaml
        dst: /usr/share/etcdha/prometheus/etcdha.rules.yaml
      - {src: bin/files/doc, dst: /usr/share/doc/etcdha, type: tree}
      - {src: LICENSE, dst: /usr/share/doc/etcdha/copyright, packager: deb}
      - {src: LICENSE, dst: /usr/share/licenses/etcdha/LICENSE, type: license, packager: rpm}
      - {src: bin/files/share/man/man1/etcdha.1.gz, dst: /usr/share/man/man1/}
      - {src: bin/files/share/bash-completion/completions/etcdha, dst: /usr/share/bash-completion/completions/}
      - {src: bin/files/share/fish/vendor_completions.d/etcdha.fish, dst: /usr/share/fish/vendor_completions.d/}
      - {src: bin/files/share/zsh/site-functions/_etcdha, dst: /usr/share/zsh/vendor-completions/, packager: deb}
      - {src: bin/files/share/zsh/site-functions/_etcdha, dst: /usr/share/zsh/site-functions/, packager: rpm}
    recommends: [ca-certificates] # for stores and webhooks with public certificates
    overrides: # useradd, for preinstall.sh
      deb: {dependencies: [passwd]}
      rpm: {dependencies: [/usr/sbin/useradd]}
    scripts:
      preinstall: deploy/systemd/preinstall.sh
      postinstall: deploy/systemd/postinstall.sh
      preremove: deploy/systemd/preremove.sh
      postremove: deploy/systemd/postremove.sh
    rpm:
      group: System Environment/Daemons

dockers_v2:
  - dockerfile: deploy/Dockerfile
    images: ['{{ envOrDefault "IMAGE" "etcdha" }}'] # where the release is pushed, without a tag
    tags: ["{{ .Version }}", "{{ if not .Prerelease }}latest{{ end }}"]
    platforms: [linux/amd64, linux/arm64]
    flags: [--target=released]
    extra_files: [LICENSE]
    labels:
      org.opencontainers.image.source: https://github.com/etcdha/etcdha
      org.opencontainers.image.version: "{{ .Version }}"
      org.opencontainers.image.licenses: Apache-2.0

sboms:
  - artifacts: archive # packages have the same binary

checksum:
  name_template: SHA256SUMS

signs:
  - artifacts: checksum
    cmd: deploy/release/sign.sh
    args: ["${artifact}"]
    signature: "${artifact}.sig"

release:
  github: {owner: etcdha, name: etcdha}
  prerelease: auto # for a tag such as v1.2.0-rc.1

changelog:
  use: git
