# Builds, checks and tests etcdha. `make` lists the targets; V=1 shows the commands.

VERSION := $(shell git describe --tags --always --dirty 2>/dev/null || echo devel)

# All modules of this repository. The nested ones are for tools, so that etcdha does not depend on what they need, and
# for the example of a program outside this module.
MODULES := . e2e/outside e2e/page $(patsubst %/go.mod,%,$(wildcard e2e/tools/*/go.mod))

PLATFORMS := linux/amd64 linux/arm64 darwin/amd64 darwin/arm64

# Programs that the tests run.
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

# The versions of the lab. $(call programs_of,VERSIONS) is what they need besides the newest one.
VERSIONS    := $(shell cut -d ' ' -f 1 e2e/lab/files/versions)
programs_of  = $(foreach v,$(1),$(or $(shell awk '$$1 == "$(v)" { print "bin/" $$2 "/kubeadm bin/" $$3 "/etcd" }' e2e/lab/files/versions), \
  $(error unknown version $(v) of Kubernetes: see e2e/lab/files/versions)))

LINT  := bin/golangci-lint
VULN  := bin/govulncheck
TYPES := bin/gopackages

ACTIONLINT := bin/actionlint
TESTLOG    := bin/testlog

# Programs that docs/recover-by-hand.md uses, zip and ip for other tests, strace to refuse system calls, and systemd's
# own reader of units.
PACKAGES := age openssl zstd zip ip=iproute2 $(if $(shell command -v apt-get 2>/dev/null),strace systemd-analyze=systemd)

# Programs that run on the hosts of e2e/controlplane.
LAB := ip=iproute2 haproxy nginx=libnginx-mod-stream openssl

# Programs that run on the nodes of e2e/lab. busybox must be the static one.
NODES := age buildah conntrack containerd curl dbus-daemon=dbus dnsmasq=dnsmasq-base haproxy ip=iproute2 \
  iptables openssl ps=procps runc ssh=openssh-client \
  sshd=openssh-server sudo systemctl=systemd tcsh /usr/lib/cni/ptp=containernetworking-plugins /var/lib/dpkg/info/busybox-static.list=busybox-static

# Programs that run on the hosts of e2e/install.
INSTALL := systemctl=systemd curl fish ip=iproute2 man=man-db rpm ssh-keygen=openssh-client zsh /usr/share/bash-completion/bash_completion=bash-completion

# make test compiles with the flags of the environment, so that it shares compiled packages with go run and go test. A program
# that may run on another host or in a container gets these flags. .ci/run sets them for everything.
static := CGO_ENABLED=0 GOFLAGS='-trimpath -gcflags=all=-dwarf=false $(GOFLAGS)'

# For compilers, checkers and unit tests, which end soon: with more memory, they need a tenth less time.
hurry := GOGC=400

Q   := $(if $(V),,@)
say  = @printf '  %-9s %s\n'

.DEFAULT_GOAL := help
.DELETE_ON_ERROR:
# The go command already uses every core, and two linters would wait for each other.
.NOTPARALLEL:

.PHONY: help
help: ## list the main targets; docs/testing.md has the parts of test-all
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  %-15s %s\n", $$1, $$2 }' $(firstword $(MAKEFILE_LIST))

# $(call etcdha,ENVIRONMENT) leaves an equal binary as it is, so that go test can take the results of unchanged tests from its cache.
# The stamp tells the tests that the binary is current.
define etcdha
	$(say) build 'bin/etcdha $(VERSION)'
	$(Q)mkdir -p bin
	$(Q)$(1) $(hurry) go run -ldflags '-s -w -X main.version=$(VERSION)' -exec 'install -C' ./cmd/etcdha '$(CURDIR)/bin/etcdha'
	$(Q)touch bin/etcdha.stamp
endef

.PHONY: build
build: ## build bin/etcdha, one static binary
	$(call etcdha,$(static))

# For the tests, with the flags of the environment.
.PHONY: bin/etcdha
bin/etcdha:
	$(call etcdha,)

# One of PLATFORMS.
PLATFORM = linux/$(shell go env GOHOSTARCH)

.PHONY: dist
dist: $(GORELEASER) ## build the deb, the rpm and the archive into bin/release; PLATFORM=linux/arm64 for other hosts
	$(say) build 'bin/release for $(PLATFORM)'
	$(Q)deploy/release/dist.sh $(GORELEASER) $(PLATFORM)

# Replaces the dynamic programs that make test may have left, also earlier in the same run of make.
.PHONY: static-programs
static-programs:
	$(Q)for p in $(ETCD); do go version -m $$p 2>/dev/null | grep -q CGO_ENABLED=0 || rm -f $$p; done
	$(Q)$(static) $(MAKE) $(if $(V),,-s) --no-print-directory build $(ETCD)

# $(call gotest,PART,DIRECTORY) is go test, and keeps its events in bin/events/TARGET.PART.json. Both arguments are optional. make check
# vets the tests.
gotest = e2e/batch.sh $(TESTLOG) run bin/events/$@$(addprefix .,$(1)).json go test $(addprefix -C=,$(2)) -json -vet=off -ldflags=-s

test test-long test-ceph test-race test-page test-kubernetes test-nodes test-versions test-install test-chaos soak: $(TESTLOG)

# Tests have limits in real time, so a target that tests several packages compiles all of them first. go test reports the
# errors. It also links: Go does not keep test binaries, so linking first would double that work.
compile = $(hurry) go list -e -test -export >/dev/null

# The packages that test the binary with real clusters. members takes longest. deploy is next, because it starts the
# fewest clusters beside the soak in members.
STORIES := ./e2e/members ./e2e/deploy ./e2e ./e2e/daemon ./e2e/backup ./e2e/restore ./e2e/capture ./e2e/salvage ./e2e/servers ./e2e/guides

# The other packages that take longest. They start first, so that none of them runs alone at the end.
SLOWEST := ./snapshot ./cronjobs ./membership

# $(call beside,PACKAGES,FLAGS FOR THE STORIES,FLAGS FOR THE OTHERS,ENVIRONMENT OF THE OTHERS) runs two go test commands at once. The
# stories mostly wait, so the other packages can run at the same time, but only a few clusters may.
beside = printf '%s\n' '$(call gotest,stories,) $(2) $(filter $(1),$(STORIES))' \
  '$(4) $(call gotest,others,) $(3) $(filter-out $(STORIES),$(1))' | xargs -P 2 -L 1 env

short := -timeout 15m -skip _long$$
long   = -timeout 40m -run _long$$ -skip $(FLEET)

# This test runs alone. Its 200 clients have limits in real time, and need more than their share of two busy cores.
FLEET := TestAHundredClusters_long

packages = $(filter-out ./e2e/controlplane ./e2e/install ./e2e/nodes,$(patsubst $(shell go list -m)/%,./%,$(shell go list ./...)))

.PHONY: test
test: bin/etcdha $(ETCD) $(VERSITYGW) ## run the unit tests, and the main stories with a real etcd and a real S3 server
	$(Q)e2e/packages.sh --optional $(PACKAGES)
	$(say) compile './...'
	$(Q)$(compile) $(packages)
	$(say) test './...'
	$(Q)$(call beside,$(packages),$(short) -p 2 -parallel 4,$(short) -p 4 -parallel 8 $(SLOWEST),$(hurry)); \
	status=$$?; $(TESTLOG) omitted bin/events/$@.*.json && exit $$status

.PHONY: test-all
test-all: test test-long test-race test-page test-kubernetes test-nodes test-install ## and all others: other etcd versions, kills, races, alerts, chart, browser, Kubernetes, real nodes, packages
	@:

# A test whose name ends in _long takes long, or needs tools that take long to build.
with_long = $(shell git grep -lE --untracked '^func Test\w+_long\b' -- '*_test.go' | xargs -n1 dirname | sort -u | sed 's,^,./,')

# The queue of the other packages ends early, and has room for two packages of stories.
.PHONY: test-long
test-long: STORIES := $(filter-out ./e2e/capture ./e2e/servers,$(STORIES))
test-long: bin/etcdha packages tools
	$(Q)e2e/packages.sh prometheus-alertmanager
	$(Q)$(compile) $(with_long)
	$(say) test 'the tests that make test skips'
	$(Q)$(call beside,$(with_long),$(long) -p 2 -parallel 3,$(long) -p 1 -parallel 4); \
	status=$$?; $(call gotest,fleet,) -timeout 20m ./e2e/daemon -run $(FLEET) && exit $$status

# Never from the cache: go does not see that Ceph has changed.
.PHONY: test-ceph
test-ceph: build packages $(ETCD) ## run the suite for stores and the story of a backup on Debian's Ceph
	$(Q)e2e/packages.sh radosgw ceph-mon ceph-osd
	$(say) test './e2e/servers on Ceph'
	$(Q)$(gotest) -timeout 20m -count=1 ./e2e/servers -run '^TestServers_long$$' -ceph

# The packages outside of e2e that start a goroutine or import sync; all stores, which are called concurrently; and
# command, whose tests run the groups of commands.
concurrent = ./cmd/etcdha/command ./storage/... $$(git grep -lE --untracked '^[[:space:]]+go [[:alpha:]]|\.Go\(|"sync(/atomic)?"$$' \
  -- '*.go' ':!*_test.go' ':!e2e' ':!*/testdata/*' | xargs -n1 dirname | sort -u | sed 's,^,./,')

# $(call race,FLAGS) tests them under the race detector. By default, it lets each process sleep for a second at its exit.
define race
	$(say) compile 'concurrent packages for the race detector'
	$(Q)CGO_ENABLED=1 $(compile) -race $(concurrent)
	$(say) test 'concurrent packages under the race detector'
	$(Q)CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 $(call gotest,units,) -race -p 3 -parallel 4 $(1) $(SLOWEST) $(concurrent)
endef

# With -short, tests play fewer rounds with less data. make test plays all of them without the race detector.
.PHONY: test-race
test-race: packages $(VERSITYGW)
	$(call race,-timeout 15m -short -skip '_long$$')

# Never from the cache: go does not see that a program outside of the module has changed.
.PHONY: test-page
test-page: bin/etcdha packages $(ETCD)
	$(Q)e2e/packages.sh chromium
	$(say) test './e2e/page, with screenshots in bin/screenshots'
	$(Q)$(call gotest,,e2e/page) -timeout 20m -parallel 4 -count=1 ./...

# $(call queues,FLAGS AND PACKAGE,QUEUES) runs queues of tests side by side, and all other tests in one more. A queue is TEST|TEST...
# The queues should take equally long. go test alone would start the tests in any order, and a long one could end alone.
queues = printf '%s\n' $(foreach q,$(2),'$(call gotest,$(firstword $(subst |, ,$(q))),) $(1) -parallel 1 -run $(q)') \
  '$(call gotest,others,) $(1) -parallel 1 -skip $(subst $() ,|,$(2))' | $(static) xargs -P 0 -L 1 env

# Needs root: each host is a set of namespaces. Three tests at a time keep two cores busy; more make leases run out.
.PHONY: test-kubernetes
test-kubernetes: static-programs packages $(KUBERNETES) $(HELM) $(VERSITYGW)
	$(Q)e2e/packages.sh $(LAB)
	$(Q)$(static) $(compile) ./e2e/controlplane
	$(say) test './e2e/controlplane'
	$(Q)$(call queues,-timeout 60m ./e2e/controlplane,TestThreeDaemons|TestRestoredTwice TestCauses|TestAudit)

# A pattern that selects stories, such as TestOneNode.
STORY := .

# $(call nodes,VERSIONS) runs the stories of real nodes. It needs root.
define nodes
	$(Q)$(static) $(hurry) go test -vet=off -ldflags=-s -c -o bin/nodes.test ./e2e/nodes
	$(say) test './e2e/nodes on $(1)'
	$(Q)$(static) e2e/batch.sh e2e/nodes/run.sh $@ '$(1)' '$(STORY)'
endef

.PHONY: test-nodes
test-nodes: story-programs
	$(call nodes,default)

.PHONY: test-versions
test-versions: story-programs ## run the stories of real nodes on each version of Kubernetes, or on VERSIONS='1.29 1.33'; as root
	$(call nodes,$(VERSIONS))

# TestUpgrade ends on 1.34.
.PHONY: story-programs
story-programs: lab-programs $(call programs_of,$(VERSIONS) 1.34) $(VERSITYGW) bin/etcd34/etcd

# CONTROL_PLANES=0 starts a lab without a cluster.
CONTROL_PLANES := 3
LAB_VERSION    := $(lastword $(VERSIONS))

.PHONY: lab
lab: lab-programs $(call programs_of,$(LAB_VERSION)) ## start real kubeadm nodes to try things in; LAB_VERSION=1.29 for older ones; as root
	$(Q)$(static) e2e/batch.sh go run ./e2e/lab/up -nodes $(CONTROL_PLANES) -kubernetes $(LAB_VERSION)

.PHONY: lab-programs
lab-programs: static-programs packages $(KUBERNETES) $(HELM) bin/crictl
	$(Q)e2e/packages.sh $(NODES)

# Needs root: each host boots systemd. The hosts have no network, and take the modules from this machine. Never from the
# cache: go does not see what goreleaser reads.
.PHONY: test-install
test-install: packages $(ETCD) bin/kubernetes/kubeadm $(GORELEASER)
	$(Q)e2e/packages.sh $(INSTALL)
	$(Q)go mod download
	$(say) test './e2e/install'
	$(Q)$(static) $(gotest) -timeout 20m -parallel 8 -count=1 ./e2e/install

# As another module builds it, without access to internal.
.PHONY: example
example:
	$(say) build 'bin/example'
	$(Q)$(hurry) go build -C e2e/outside -buildvcs=false -o '$(CURDIR)/bin/example' .

.PHONY: packages
packages: ## install the Debian packages that make test can use; as root
	$(Q)e2e/packages.sh $(PACKAGES)

.PHONY: tools
tools: example $(ETCD) $(OTHER_ETCD) $(VERSITYGW) $(S3_SERVERS) $(AZURITE) $(PROMTOOL) $(HELM) ## build what the tests run: etcd versions, S3 servers, Azurite, promtool, helm

.PHONY: kubernetes
kubernetes: $(KUBERNETES) bin/crictl $(call programs_of,$(VERSIONS))

# The stories are random; -chaos-seed, -daemons-seed, -first-disaster and -first-life repeat one.
.PHONY: test-chaos
test-chaos: lab-programs tools bin/bbolt ## play random stories: a hundred disasters and membership changes, hundreds of kills, daemons with thirty failures
	$(say) test './e2e/backup, TestKilled* and TestPlainBytesStay_long'
	$(Q)$(call gotest,saves) -timeout 60m ./e2e/backup -run '^Test(Killed|PlainBytesStay)' -v -kills=100
	$(say) test './e2e/restore, TestKilled*, and more data than etcd takes by default'
	$(Q)$(call gotest,restores) -timeout 60m ./e2e/restore -run '^(TestKilled|TestRehearsalOfEverythingHard_long$$)' -v -large-mib=2200
	$(say) test './e2e/restore, TestSalvage_long'
	$(Q)$(call gotest,salvage) -timeout 60m ./e2e/restore -run '^TestSalvage_long$$' -v -salvage-rounds=50 -salvage-seed=$$(date +%s)
	$(say) test './e2e/salvage, TestVerdicts_long'
	$(Q)$(call gotest,verdicts) -timeout 60m ./e2e/salvage -run '^TestVerdicts_long$$' -v -artifacts -cases=10000 -compare -seed=$$(date +%s)
	$(say) test './e2e/capture, random changes and mishaps'
	$(Q)$(call gotest,capture) -timeout 60m ./e2e/capture -run '^Test(CaptureOfRandomChanges|NothingPromisesMoreThanNowHas)_long$$' -v \
	  -stories=10 -capture-rounds=30 -capture-seed=$$(date +%s)
	$(say) test './e2e/capture, TestVerdictAgreesWithARestore_long'
	$(Q)$(call gotest,verdicts) -timeout 60m ./e2e/capture -run '^TestVerdictAgrees' -v -verdict-mishaps=5 -first-verdict=$$(date +%s)
	$(say) test './e2e/members, TestMembership_long with each version of etcd'
	$(Q)$(call gotest,membership) -timeout 60m ./e2e/members -run '^TestMembership_long$$' -v -every-version
	$(say) test './e2e/members, TestChaos_long'
	$(Q)CGO_ENABLED=1 $(call gotest,chaos) -race -timeout 60m ./e2e/members -run '^TestChaos_long$$' -v -chaos-runs=100 -chaos-seed=$$(date +%s)
	$(Q)e2e/packages.sh $(LAB)
	$(say) test './e2e/controlplane, TestThreeDaemons'
	$(Q)CGO_ENABLED=1 $(call gotest,daemons) -race -timeout 60m ./e2e/controlplane -run '^TestThreeDaemons$$' -v -daemons-rounds=30 -daemons-seed=$$(date +%s)
	$(say) test './e2e/nodes, TestRandomDisasters'
	$(Q)$(static) $(call gotest,disasters) -timeout 60m ./e2e/nodes -run '^TestRandomDisasters$$' -v -disasters=100 -sites=4 -first-disaster=$$(date +%s)
	$(say) test './e2e/nodes, TestRandomLives'
	$(Q)$(static) $(call gotest,lives) -timeout 4h ./e2e/nodes -run '^TestRandomLives$$' -v -lives=4 -life-events=25 -first-life=$$(date +%s)

# FOR sets the duration, such as 2h; -soak-seed repeats the same failures.
FOR := 15m

.PHONY: soak
soak: build packages tools ## let a daemon back up for 15 minutes while everything around it fails
	$(call race,-timeout 60m)
	$(say) test './e2e/members, TestSoak_long for $(FOR)'
	$(Q)CGO_ENABLED=1 $(call gotest,daemon) -race -timeout 0 ./e2e/members -run '^TestSoak_long$$' -v -soak=$(FOR) -soak-seed=$$(date +%s)

# BENCH='-keys 50000 -rounds 1' is a quick trial.
BENCH :=

# Only root on Linux can run the part with real nodes.
ifeq ($(shell uname -s) $(shell id -u),Linux 0)
bench: lab-programs
endif

.PHONY: bench
bench: build packages $(ETCD) $(VERSITYGW) $(S5CMD) ## measure etcdha beside the stock tools, in about an hour
	$(say) bench './e2e/bench'
	$(Q)$(static) go run ./e2e/bench $(BENCH)

.PHONY: check
check: format lint layers density tidy cross vuln released workflows ## check format, lint rules, workflows, modules, platforms, vulnerabilities, and that what was released still works

.PHONY: fmt
fmt: $(LINT) ## format the code
	$(Q)$(LINT) fmt

# Checks the types of all sources, dependencies included, because compiling would take minutes for each platform. lint
# checks this machine's own platform.
.PHONY: cross
cross: $(TYPES) ## type-check the code for every other platform
	$(Q)status=0; for p in $(filter-out $(shell go env GOHOSTOS)/$(shell go env GOHOSTARCH),$(PLATFORMS)); do \
	  printf '  %-9s %s\n' cross "$$p"; \
	  out=$$($(hurry) GOOS=$${p%/*} GOARCH=$${p#*/} $(TYPES) -test -mode=allsyntax ./...) || status=1; \
	  ! printf '%s\n' "$$out" | grep -E '\.go:[0-9]+:[0-9]+: ' || status=1; \
	done; exit $$status

.PHONY: clean
clean: ## remove bin
	$(Q)rm -rf bin

# The parts of check. Each goes on after a failure in one module, and make -k check runs all parts.

.PHONY: format
format: $(LINT)
	$(say) format 'gofmt, gci'
	$(Q)$(LINT) fmt --diff || { echo 'not formatted: run `make fmt`' >&2; exit 1; }

.PHONY: lint
lint: $(LINT)
	$(Q)status=0; $(LINT) config verify || status=1; \
	for m in . e2e/outside e2e/page e2e/tools/versitygw; do \
	  printf '  %-9s %s\n' lint "$$m/..."; \
	  (cd "$$m" && $(hurry) '$(CURDIR)/$(LINT)' run --allow-serial-runners --show-stats=false) || status=1; \
	done; exit $$status

# Without shellcheck and pyflakes, so that the result does not depend on what is installed.
.PHONY: workflows
workflows: $(ACTIONLINT)
	$(say) lint '.github/workflows'
	$(Q)$(ACTIONLINT) -oneline -shellcheck= -pyflakes= .github/workflows/*.yml

.PHONY: layers
layers:
	$(say) layers 'imports against e2e/layers/layers.md'
	$(Q)go test -vet=off ./e2e/layers

.PHONY: density
density:
	$(say) lint 'new lines'
	$(Q)go run ./e2e/density

.PHONY: tidy
tidy:
	$(Q)status=0; for m in $(MODULES); do \
	  printf '  %-9s %s\n' tidy "$$m/go.mod"; \
	  go -C "$$m" mod tidy -diff || { echo "not tidy: run 'go mod tidy' in $$m" >&2; status=1; }; \
	done; exit $$status

# First looks for packages with known vulnerabilities, and only if there are any for calls to them, which is slow. A
# database that cannot be reached is no error; any other failure is.
.PHONY: vuln
vuln: $(VULN)
	$(say) vuln './...'
	$(Q)for level in package symbol; do \
	  out=$$($(VULN) -scan=$$level ./... 2>&1) && exit 0; \
	  case "$$out" in *'fetching vulnerabilities:'*) \
	    printf '  %-9s %s\n' '' 'not checked: the vulnerability database cannot be reached'; exit 0 ;; \
	  esac; \
	done; \
	printf '%s\n' "$$out" >&2; exit 1

# Checks that everything released still works; docs/testing.md has the rules. ADD=1 adds new entries at a release.
.PHONY: released
released:
	$(say) released 'exported Go names, command line, JSON, exit codes, configuration, metrics, routes, chart'
	$(Q)go test -vet=off -run '^TestReleased' $(shell find . -name released_test.go -exec dirname {} +) $(if $(ADD),-args -release)

# $(call tool,MODULE,PACKAGE,FLAGS) builds a tool and copies it to bin. The go command caches the binaries that it runs,
# so all checkouts share one build, and a tool is built again only when its pinned version changes. The tools of make test
# get the flags of the environment.
define tool
	$(say) build $@
	$(Q)mkdir -p $(@D) && rm -f $@
	$(Q)$(if $(filter $@,$(ETCD) $(VERSITYGW)),,$(static)) $(hurry) go -C e2e/tools/$(1) run $(3) -exec 'cp -f' $(2) '$(CURDIR)/$@'
endef

$(TESTLOG): $(wildcard e2e/ci/testlog/*.go)
	$(say) build $@
	$(Q)go build -buildvcs=false -o $@ ./e2e/ci/testlog

# etcd 3.6.17 that says it is 3.6.8: only the number matters to what runs it.
bin/etcd368/etcd: e2e/tools/etcd36/go.mod e2e/tools/etcd36/go.sum
	$(call tool,etcd36,go.etcd.io/etcd/server/v3,-ldflags=-X=go.etcd.io/etcd/api/v3/version.Version=3.6.8)

bin/etcd%/etcd: e2e/tools/etcd%/go.mod e2e/tools/etcd%/go.sum
	$(call tool,etcd$*,go.etcd.io/etcd/server/v3)

bin/etcd%/etcdctl: e2e/tools/etcd%/go.mod e2e/tools/etcd%/go.sum
	$(call tool,etcd$*,go.etcd.io/etcd/etcdctl/v3)

bin/etcd%/etcdutl: e2e/tools/etcd%/go.mod e2e/tools/etcd%/go.sum
	$(call tool,etcd$*,go.etcd.io/etcd/etcdutl/v3)

# Without a version, kubeadm would look up the newest one on the Internet.
bin/kubernetes/%: e2e/tools/kubernetes/go.mod e2e/tools/kubernetes/go.sum
	$(call tool,kubernetes,k8s.io/kubernetes/cmd/$*,-ldflags=-X=k8s.io/component-base/version.gitVersion=v1.37.3)

# Older releases come from conda-forge. Without micromamba, copy the programs of that release to the directory.
bin/kubernetes-%/kubeadm:
	$(call conda,$(foreach p,client node server,kubernetes-$(p)=$*),$(filter-out kubeadm,$(notdir $(KUBERNETES))))

bin/crictl: e2e/tools/kubernetes/go.mod e2e/tools/kubernetes/go.sum
	$(call tool,kubernetes,sigs.k8s.io/cri-tools/cmd/crictl)

$(HELM): e2e/tools/kubernetes/go.mod e2e/tools/kubernetes/go.sum
	$(call tool,kubernetes,helm.sh/helm/v4/cmd/helm)

# Without service discovery, which the rules do not need and which depends on the SDKs of all clouds.
$(PROMTOOL): e2e/tools/kubernetes/go.mod e2e/tools/kubernetes/go.sum
	$(call tool,kubernetes,github.com/prometheus/prometheus/cmd/promtool,-tags=remove_all_sd)

$(VERSITYGW): e2e/tools/versitygw/go.mod e2e/tools/versitygw/go.sum e2e/tools/versitygw/main.go
	$(call tool,versitygw,.)

$(AZURITE): e2e/tools/azurite/package-lock.json e2e/tools/azurite/install.sh
	$(say) install $@
	$(Q)e2e/tools/azurite/install.sh $(@D)

bin/bbolt: e2e/tools/etcd37/go.mod e2e/tools/etcd37/go.sum
	$(call tool,etcd37,go.etcd.io/bbolt/cmd/bbolt)

$(S5CMD): e2e/tools/s5cmd/go.mod e2e/tools/s5cmd/go.sum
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

# Without micromamba, copy these releases to bin. docs/storage.md names their versions.
bin/minio:
	$(call conda,minio-server=2025.01.20.14.49.07)

bin/mc:
	$(call conda,minio-client=2025.08.13.08.35.41)

bin/weed:
	$(call conda,seaweedfs=4.18)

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

$(LINT): e2e/tools/lint/go.mod e2e/tools/lint/go.sum
	$(call tool,lint,github.com/golangci/golangci-lint/v2/cmd/golangci-lint)

$(TYPES): e2e/tools/lint/go.mod e2e/tools/lint/go.sum
	$(call tool,lint,golang.org/x/tools/go/packages/gopackages)

$(VULN): e2e/tools/lint/go.mod e2e/tools/lint/go.sum
	$(call tool,lint,golang.org/x/vuln/cmd/govulncheck)
