# Builds or fetches the programs that the checks and the tests run. The Makefile includes this file. Each folder beside it pins the
# versions of some tools.

ETCD       := $(addprefix bin/etcd37/,etcd etcdctl etcdutl)
OTHER_ETCD := $(foreach e,etcd35 etcd36,$(addprefix bin/$(e)/,etcd etcdctl)) bin/etcd3510/etcd bin/etcd368/etcd
KUBERNETES := $(addprefix bin/kubernetes/,kube-apiserver kube-controller-manager kube-scheduler kubeadm kubectl kubelet kube-proxy)
VERSITYGW  := bin/versitygw
S3_SERVERS := bin/minio bin/mc bin/weed bin/traefik
S5CMD      := bin/s5cmd
PROMTOOL   := bin/promtool
HELM       := bin/helm
AZURITE    := bin/azurite/azurite-blob
GORELEASER := bin/goreleaser

# The last released commit, from which a story upgrades.
RELEASED        := bin/released/etcdha
RELEASED_COMMIT := 947a2f31103037d66f2bf59dc99c66910cfcfe98

# The versions of the lab. $(call programs_of,VERSIONS) is what they need besides the newest one.
VERSIONS    := $(shell cut -d ' ' -f 1 e2e/lab/files/versions)
programs_of  = $(foreach v,$(1),$(or $(shell awk '$$1 == "$(v)" { print "bin/" $$2 "/kubeadm bin/" $$3 "/etcd" }' e2e/lab/files/versions), \
  $(error unknown version $(v) of Kubernetes: see e2e/lab/files/versions)))

LINT  := bin/golangci-lint
VULN  := bin/govulncheck
TYPES := bin/gopackages

ACTIONLINT := bin/actionlint
RUNNER     := bin/runner

# Programs that docs/recover-by-hand.md uses, zip and ip for other tests, strace to refuse system calls, bindfs for the
# rules of network shares, and systemd's own reader of units.
PACKAGES := age jq openssl zstd zip ip=iproute2 $(if $(shell command -v apt-get 2>/dev/null),bindfs strace systemd-analyze=systemd)

# Programs that run on the hosts of e2e/controlplane.
LAB := ip=iproute2 haproxy nginx=libnginx-mod-stream openssl

# Programs that run on the nodes of e2e/lab. busybox must be the static one.
NODES := age buildah conntrack containerd curl dbus-daemon=dbus dnsmasq=dnsmasq-base haproxy ip=iproute2 \
  iptables openssl podman ps=procps runc ssh=openssh-client \
  sshd=openssh-server sudo systemctl=systemd tcsh /usr/lib/cni/ptp=containernetworking-plugins /var/lib/dpkg/info/busybox-static.list=busybox-static

# Programs that run on the hosts of e2e/install.
INSTALL := systemctl=systemd curl fish ip=iproute2 man=man-db rpm ssh-keygen=openssh-client zsh /usr/share/bash-completion/bash_completion=bash-completion

# Replaces the dynamic programs that make test may have left, also earlier in the same run of make.
static-programs:
	$(Q)for p in $(ETCD); do go version -m $$p 2>/dev/null | grep -q CGO_ENABLED=0 || rm -f $$p; done
	$(Q)$(static) $(MAKE) $(if $(V),,-s) --no-print-directory build $(ETCD)

lab-programs: static-programs packages $(KUBERNETES) $(HELM) bin/crictl
	$(Q)hack/packages.sh $(NODES)

# The story of an upgrade ends on 1.34.
story-programs: lab-programs $(call programs_of,$(VERSIONS) 1.34) $(VERSITYGW) $(OTHER_ETCD) bin/etcd34/etcd bin/coredns $(RELEASED)

# The hosts have no network, and take the modules from this machine.
install-programs: packages $(ETCD) bin/kubernetes/kubeadm $(GORELEASER)
	$(Q)hack/packages.sh $(INSTALL)
	$(Q)go mod download

kubernetes: $(KUBERNETES) bin/crictl $(call programs_of,$(VERSIONS))

# As another module builds it, without access to internal.
example:
	$(say) build 'bin/example'
	$(Q)$(hurry) go build -C e2e/outside -buildvcs=false -o '$(CURDIR)/bin/example' .

.PHONY: static-programs lab-programs story-programs install-programs kubernetes example

# $(call tool,MODULE,PACKAGE,FLAGS) builds a tool and copies it to bin. The go command caches the binaries that it runs,
# so all checkouts share one build, and a tool is built again only when its pinned version changes. The tools of make test
# get the flags of the environment.
define tool
	$(say) build $@
	$(Q)mkdir -p $(@D) && rm -f $@
	$(Q)$(if $(filter $@,$(ETCD) $(VERSITYGW)),,$(static)) $(hurry) go -C hack/tools/$(1) run $(3) -exec 'cp -f' $(2) '$(CURDIR)/$@'
endef

$(RUNNER): $(wildcard hack/ci/runner/*.go hack/ci/suite/*.go)
	$(say) build $@
	$(Q)go build -buildvcs=false -o $@ ./hack/ci/runner

# It needs the history of git. It is built again when this file changes, which names the commit.
$(RELEASED): hack/tools/tools.mk
	$(say) build $@
	$(Q)rm -rf $@.source && mkdir -p $@.source
	$(Q)git archive -o $@.source/files.tar $(RELEASED_COMMIT) && tar -xf $@.source/files.tar -C $@.source
	$(Q)$(static) $(hurry) go build -C $@.source -buildvcs=false -ldflags '-s -w -X main.version=$(RELEASED_COMMIT)' -o '$(CURDIR)/$@' ./cmd/etcdha
	$(Q)rm -rf $@.source

# etcd 3.6.18 that says it is 3.6.8: only the number matters to what runs it.
bin/etcd368/etcd: hack/tools/etcd36/go.mod hack/tools/etcd36/go.sum
	$(call tool,etcd36,go.etcd.io/etcd/server/v3,-ldflags=-X=go.etcd.io/etcd/api/v3/version.Version=3.6.8)

bin/etcd%/etcd: hack/tools/etcd%/go.mod hack/tools/etcd%/go.sum
	$(call tool,etcd$*,go.etcd.io/etcd/server/v3)

bin/etcd%/etcdctl: hack/tools/etcd%/go.mod hack/tools/etcd%/go.sum
	$(call tool,etcd$*,go.etcd.io/etcd/etcdctl/v3)

bin/etcd%/etcdutl: hack/tools/etcd%/go.mod hack/tools/etcd%/go.sum
	$(call tool,etcd$*,go.etcd.io/etcd/etcdutl/v3)

# Without a version, kubeadm would look up the newest one on the Internet.
bin/kubernetes/%: hack/tools/kubernetes/go.mod hack/tools/kubernetes/go.sum
	$(call tool,kubernetes,k8s.io/kubernetes/cmd/$*,-ldflags=-X=k8s.io/component-base/version.gitVersion=v1.37.3)

# Older releases come from conda-forge. Without micromamba, copy the programs of that release to the directory.
bin/kubernetes-%/kubeadm:
	$(call conda,$(foreach p,client node server,kubernetes-$(p)=$*),$(filter-out kubeadm,$(notdir $(KUBERNETES))))

bin/crictl: hack/tools/kubernetes/go.mod hack/tools/kubernetes/go.sum
	$(call tool,kubernetes,sigs.k8s.io/cri-tools/cmd/crictl)

$(HELM): hack/tools/kubernetes/go.mod hack/tools/kubernetes/go.sum
	$(call tool,kubernetes,helm.sh/helm/v4/cmd/helm)

# Without service discovery, which the rules do not need and which depends on the SDKs of all clouds.
$(PROMTOOL): hack/tools/kubernetes/go.mod hack/tools/kubernetes/go.sum
	$(call tool,kubernetes,github.com/prometheus/prometheus/cmd/promtool,-tags=remove_all_sd)

$(VERSITYGW): hack/tools/versitygw/go.mod hack/tools/versitygw/go.sum hack/tools/versitygw/main.go
	$(call tool,versitygw,.)

$(AZURITE): hack/tools/azurite/package-lock.json hack/tools/azurite/install.sh
	$(say) install $@
	$(Q)hack/tools/azurite/install.sh $(@D)

bin/bbolt: hack/tools/etcd37/go.mod hack/tools/etcd37/go.sum
	$(call tool,etcd37,go.etcd.io/bbolt/cmd/bbolt)

$(S5CMD): hack/tools/s5cmd/go.mod hack/tools/s5cmd/go.sum
	$(call tool,s5cmd,github.com/peak/s5cmd/v2)

# From conda-forge, because compiling it takes minutes. Without micromamba, copy any later goreleaser 2 to bin.
$(GORELEASER):
	$(call conda,goreleaser=2.11.2)

# Without micromamba, copy any later actionlint to bin.
$(ACTIONLINT):
	$(call conda,actionlint=1.7.12)

# etcd 3.4 cannot be required as a Go module. Without micromamba, copy that of Debian 12.
bin/etcd34/etcd:
	$(call conda,etcd=3.4.16)

# Without micromamba, copy these releases to bin. docs/hosts.md names their versions.
bin/minio:
	$(call conda,minio-server=2025.01.20.14.49.07)

bin/mc:
	$(call conda,minio-client=2025.08.13.08.35.41)

bin/weed:
	$(call conda,seaweedfs=4.18)

bin/coredns:
	$(call conda,coredns=1.8.4)

bin/traefik:
	$(call conda,traefik=3.7.1)

# $(call conda,PACKAGES,OTHER PROGRAMS) fetches the target, and puts the other programs beside it.
define conda
	$(say) fetch $@
	$(Q)command -v micromamba >/dev/null || { echo 'cannot fetch $(1): install micromamba, or copy the program to $@' >&2; exit 1; }
	$(Q)mkdir -p $@.conda
	$(Q)HOME='$(CURDIR)/$@.conda' micromamba create -q -y -r '$(CURDIR)/$@.conda/root' -n tool --override-channels -c conda-forge --no-deps $(1)
	$(Q)cp $(addprefix $@.conda/root/envs/tool/bin/,$(2) $(@F)) $(@D)
	$(Q)rm -rf $@.conda
endef

$(LINT): hack/tools/lint/go.mod hack/tools/lint/go.sum
	$(call tool,lint,github.com/golangci/golangci-lint/v2/cmd/golangci-lint)

$(TYPES): hack/tools/lint/go.mod hack/tools/lint/go.sum
	$(call tool,lint,golang.org/x/tools/go/packages/gopackages)

$(VULN): hack/tools/lint/go.mod hack/tools/lint/go.sum
	$(call tool,lint,golang.org/x/vuln/cmd/govulncheck)
