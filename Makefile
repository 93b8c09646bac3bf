# Builds, checks and tests etcdha. `make` lists the targets; V=1 shows the commands.

VERSION := $(shell git describe --tags --always --dirty 2>/dev/null || echo devel)

# All modules of this repository. The nested ones are for tools, so that etcdha does not depend on what they need, and
# for the example of a program outside this module.
MODULES := . e2e/outside e2e/page $(patsubst %/go.mod,%,$(wildcard hack/tools/*/go.mod))

# The modules that have Go files.
LINTED := . e2e/outside e2e/page hack/tools/versitygw

PLATFORMS := linux/amd64 linux/arm64 darwin/amd64 darwin/arm64

# Variables to set on the command line: the platform of dist, a pattern that selects stories on hosts, the duration of soak, the size
# and version of lab (0 nodes: no cluster), and the flags of bench ('-keys 50000 -rounds 1' is a quick trial).
PLATFORM       = linux/$(shell go env GOHOSTARCH)
STORY          = .
FOR            = 15m
CONTROL_PLANES = 3
LAB_VERSION    = $(lastword $(VERSIONS))
BENCH          =

# make test compiles with the flags of the environment, so that it shares compiled packages with go run and go test. A program
# that may run on another host or in a container gets these flags. .ci/run sets them for everything.
static := CGO_ENABLED=0 GOFLAGS='-trimpath -gcflags=all=-dwarf=false $(GOFLAGS)'

# For compilers and checkers, which end soon: with more memory, they need a tenth less time.
hurry := GOGC=400

Q   := $(if $(V),,@)
say  = @printf '  %-9s %s\n'

.DEFAULT_GOAL := help
.DELETE_ON_ERROR:
# The go command already uses every core, and two linters would wait for each other.
.NOTPARALLEL:
.PHONY: help build bin/etcdha dist clean packages tools lab bench check fmt format lint calls workflows layers operands tidy cross vuln
.PHONY: test test-gate test-all test-long test-race test-page test-install test-kubernetes test-nodes test-versions test-ceph test-chaos soak

include hack/tools/tools.mk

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

build: ## build bin/etcdha, one static binary
	$(call etcdha,$(static))

# For the tests, with the flags of the environment.
bin/etcdha:
	$(call etcdha,)

dist: $(GORELEASER) ## build the deb, the rpm and the archive into bin/release; PLATFORM=linux/arm64 for other hosts
	$(say) build 'bin/release for $(PLATFORM)'
	$(Q)deploy/release/dist.sh $(GORELEASER) $(PLATFORM)

clean: ## remove bin
	$(Q)rm -rf bin

packages: ## install the Debian packages that make test can use; as root
	$(Q)hack/packages.sh $(PACKAGES)

tools: example $(ETCD) $(OTHER_ETCD) $(VERSITYGW) $(S3_SERVERS) $(AZURITE) $(PROMTOOL) $(HELM) ## build what the tests run: etcd versions, S3 servers, Azurite, promtool, helm

# Each target of tests builds its programs, and starts the runner. hack/ci/suite says which tests it runs, and how many at once.
run = hack/batch.sh $(RUNNER) $(if $(V),-v) -story='$(STORY)' -versions='$(VERSIONS)' -soak='$(FOR)' run $@

test: $(RUNNER) bin/etcdha $(ETCD) $(VERSITYGW) ## run the unit tests in their short form, and the main stories with a real etcd and a real S3 server
	$(Q)hack/packages.sh --optional $(PACKAGES)
	$(Q)$(run)

test-gate: $(RUNNER) lab-programs install-programs example $(OTHER_ETCD) $(VERSITYGW) $(S3_SERVERS) $(AZURITE) $(PROMTOOL) $(call programs_of,1.33) ## run the other tests that every change has to pass; as root
	$(Q)hack/packages.sh chromium
	$(Q)$(static) $(run)

test-all: test test-long test-race test-page test-kubernetes test-nodes test-install ## run all tests: other etcd versions, kills, races, alerts, chart, browser, Kubernetes, real nodes, packages
	@:

test-long: $(RUNNER) bin/etcdha packages tools
	$(Q)hack/packages.sh prometheus-alertmanager
	$(Q)$(run)

test-race: $(RUNNER) packages $(VERSITYGW)
	$(Q)$(run)

test-page: $(RUNNER) bin/etcdha packages $(ETCD)
	$(Q)hack/packages.sh chromium
	$(Q)$(run)

test-install: $(RUNNER) install-programs
	$(Q)$(static) $(run)

test-kubernetes: $(RUNNER) static-programs packages $(KUBERNETES) $(HELM) $(VERSITYGW)
	$(Q)hack/packages.sh $(LAB)
	$(Q)$(static) $(run)

test-versions: ## run the stories of real nodes on each version of Kubernetes, or on VERSIONS='1.29 1.33'; as root
test-nodes test-versions: $(RUNNER) story-programs
	$(Q)$(static) $(run)

test-ceph: $(RUNNER) build packages $(ETCD) ## run the suite for stores and the story of a backup on Debian's Ceph
	$(Q)hack/packages.sh radosgw ceph-mon ceph-osd
	$(Q)$(run)

test-chaos: $(RUNNER) lab-programs tools bin/bbolt ## play random stories: a hundred disasters and membership changes, hundreds of kills, daemons with thirty failures
	$(Q)hack/packages.sh $(LAB)
	$(Q)$(static) $(run)

soak: $(RUNNER) build packages tools ## let a daemon back up for 15 minutes while everything around it fails
	$(Q)$(run)

lab: lab-programs $(call programs_of,$(LAB_VERSION)) ## start real kubeadm nodes to try things in; LAB_VERSION=1.29 for older ones; as root
	$(Q)$(static) hack/batch.sh go run ./e2e/lab/up -nodes $(CONTROL_PLANES) -kubernetes $(LAB_VERSION)

# Only root on Linux can run the part with real nodes.
ifeq ($(shell uname -s) $(shell id -u),Linux 0)
bench: lab-programs
endif

bench: build packages $(ETCD) $(VERSITYGW) $(S5CMD) ## measure etcdha beside the stock tools, in about an hour
	$(say) bench './e2e/bench'
	$(Q)$(static) go run ./e2e/bench $(BENCH)

check: format lint calls layers operands tidy cross vuln workflows ## check format, lint rules, workflows, modules, platforms and vulnerabilities

fmt: $(LINT) ## format the code
	$(Q)$(LINT) fmt

# The parts of check. Each goes on after a failure in one module, and make -k check runs all parts.
format: $(LINT)
	$(say) format 'gofmt, gci'
	$(Q)$(LINT) fmt --diff || { echo 'not formatted: run `make fmt`' >&2; exit 1; }

lint: $(LINT)
	$(Q)status=0; $(LINT) config verify || status=1; \
	for m in $(LINTED); do \
	  printf '  %-9s %s\n' lint "$$m/..."; \
	  (cd "$$m" && $(hurry) '$(CURDIR)/$(LINT)' run --allow-serial-runners --show-stats=false) || status=1; \
	done; exit $$status

# It uses the packages that lint has compiled.
calls:
	$(say) lint 'cmp.Or of errors, and formatted hints'
	$(Q)$(hurry) go run ./hack/calls $(LINTED)

# Without shellcheck and pyflakes, so that the result does not depend on what is installed.
workflows: $(ACTIONLINT)
	$(say) lint '.github/workflows'
	$(Q)$(ACTIONLINT) -oneline -shellcheck= -pyflakes= .github/workflows/*.yml

layers:
	$(say) layers 'imports against hack/layers/layers.md'
	$(Q)go test -vet=off ./hack/layers

operands:
	$(say) lint 'operands of conditions'
	$(Q)go test -vet=off ./hack/operands

tidy:
	$(Q)status=0; for m in $(MODULES); do \
	  printf '  %-9s %s\n' tidy "$$m/go.mod"; \
	  go -C "$$m" mod tidy -diff || { echo "not tidy: run 'go mod tidy' in $$m" >&2; status=1; }; \
	done; exit $$status

# Checks the types of all sources, dependencies included, because compiling would take minutes for each platform. lint
# checks this machine's own platform.
cross: $(TYPES) ## type-check the code for every other platform
	$(Q)status=0; for p in $(filter-out $(shell go env GOHOSTOS)/$(shell go env GOHOSTARCH),$(PLATFORMS)); do \
	  printf '  %-9s %s\n' cross "$$p"; \
	  out=$$($(hurry) GOOS=$${p%/*} GOARCH=$${p#*/} $(TYPES) -test -mode=allsyntax ./...) || status=1; \
	  ! printf '%s\n' "$$out" | grep -E '\.go:[0-9]+:[0-9]+: ' || status=1; \
	done; exit $$status

# First looks for packages with known vulnerabilities, and only if there are any for calls to them, which is slow. A
# database that cannot be reached is no error; any other failure is.
vuln: $(VULN)
	$(say) vuln './...'
	$(Q)for level in package symbol; do \
	  out=$$($(VULN) -scan=$$level ./... 2>&1) && exit 0; \
	  case "$$out" in *'fetching vulnerabilities:'*) \
	    printf '  %-9s %s\n' '' 'not checked: the vulnerability database cannot be reached'; exit 0 ;; \
	  esac; \
	done; \
	printf '%s\n' "$$out" >&2; exit 1
