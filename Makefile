# ZanKV's house keeping. `make help` lists what there is; `make run` is all that a newcomer needs.

SHELL := /bin/bash
.DEFAULT_GOAL := build

VERSION := $(shell cat cli/internal/program/VERSION)
COMMIT ?= $(shell git describe --always --dirty --exclude '*' 2>/dev/null)
LDFLAGS := -X github.com/zankv/zankv/cli/internal/program.commit=$(COMMIT)
FUZZTIME ?= 10s

export PATH := $(shell deployments/toolchain/go/install.sh --path)
# The go command fetches the patch release that go.mod names. Some distributions and images turn that off.
export GOTOOLCHAIN ?= auto

# Where the compiler finds RocksDB, and programs find it when they start. `make deps` installs it there. These are gcc's own variables, because with
# Go's (CGO_CFLAGS, CGO_LDFLAGS) all that depends on the net package would be built anew for each other place.
ROCKSDB := $(shell deployments/toolchain/rocksdb/install.sh --home)
export C_INCLUDE_PATH := $(ROCKSDB)/include
export LIBRARY_PATH := $(ROCKSDB)/lib
export LD_RUN_PATH := $(ROCKSDB)/lib

# Not every source comes with its repository. Without paths in the programs, all clones share the build cache.
# Debugging information (DWARF) takes a fifth of the compiler's time. Stack traces and profiles don't need it.
FAST := -gcflags=all=-dwarf=false
export GOFLAGS := $(filter-out -buildvcs=% -trimpath $(FAST),$(GOFLAGS)) -buildvcs=false -trimpath $(FAST)

.PHONY: help run demo build dist test test-system test-release test-race quick stress check conformance containers fuzz bench soak proto rocksdb kafka s3
.PHONY: deps deps-run deps-main deps-system deps-check deps-test tools vulncheck ahead clean

# The suites have real timeouts, and the installers share apt's lock.
.NOTPARALLEL:

help: ## this list
	@sed -n 's/^\([a-z-]*\):[^#]*## /\1\t/p' Makefile | expand -t 14

# With one partition, applications see a single Redis.
run: deps-run build ## install what is missing, build, start a cluster on this machine
	@exec bin/zankv local --partitions 1

demo: deps-run build ## show two data centres with a failover, a failback, a backup and an undo (KAFKA=HOST:PORT)
	@exec bin/zankv demo $(if $(KAFKA),--kafka '$(KAFKA)')

build: ## build every command into bin/
	@deployments/toolchain/rocksdb/install.sh
	@deployments/toolchain/build.sh bin -ldflags '$(LDFLAGS) -w'

# Only make's command line sets it, because some shells have a variable of that name.
ARCH :=

dist: deps ## build an archive and a .deb for other machines, into dist/ (ARCH=arm64)
	@VERSION='$(VERSION)' LDFLAGS='$(LDFLAGS)' ARCH='$(ARCH)' deployments/packages/build.sh

# The race detector takes up to five times the CPU time, and all packages have to be compiled again for it.
RACE :=

test: deps-main ## first tier: the quick tests, and the main job end to end; a skipped test fails (RACE=-race)
	@go run ./cli/test/runner $(RACE) main

test-system: deps-system ## second tier: tools, simulations, released data, and the core with the race detector (RACE=-race)
	@go run ./cli/test/runner $(RACE) system

# The parts that `make test-release` runs. deployments/manual/developing.md says what they cover.
PART := node streams tools clients e2e crashes faults formats install containers arm64 drills1 drills2

test-release: deps-test ## last tier: every test, with the race detector, and 200 drills (PART='node tools')
	@.ci/release $(PART)

test-race: RACE := -race
test-race: test test-system ## the first two tiers, with the race detector

quick: check ## the checks, and the tests of the first tier that need no other process
	@go run ./cli/test/runner short

# How often `make stress` runs the tests of PKG, or those of them that match RUN.
ROUNDS := 20
RUN := .

stress: deps-test ## repeat tests while all cores are busy (PKG=./cluster/resp ROUNDS=20 RUN=. RACE=-race)
	@$(if $(PKG),,echo 'which package? make stress PKG=./cluster/partition' >&2; exit 2)
	@.ci/stress $(ROUNDS) $(RACE) -run '$(value RUN)' $(PKG)

check: deps-check tools ## formatting, linters for Go, C, shell, Python and JavaScript, import rules, public API, generated code
	@.ci/check

# `go tool` ignores the compiler's flags in GOFLAGS, so it would compile the standard library once more.
tools:
	@GOGC=400 go build -ldflags=-w -o bin/tools/ honnef.co/go/tools/cmd/staticcheck \
	  google.golang.org/protobuf/cmd/protoc-gen-go google.golang.org/grpc/cmd/protoc-gen-go-grpc

# The slow part of check, whose results are cached. .ci/run starts it beside the tests.
ahead: tools
	@.ci/analyse

vulncheck: deps ## look for known vulnerabilities in Go and the modules that the code calls; needs vuln.go.dev
	@go run golang.org/x/vuln/cmd/govulncheck@v1.10.0 ./...

conformance: deps ## compare with current Redis and Valkey, and record their newer replies; needs micromamba
	@.ci/conformance

containers: deps ## run the image, the Compose files, the Helm chart and a fresh Debian in podman; needs root and micromamba
	@.ci/containers

fuzz: deps ## run every fuzz target for a moment (FUZZTIME=10s)
	@.ci/fuzz $(FUZZTIME)

bench: deps-test ## measure against redis-server, Valkey, Kvrocks and etcd (BENCHFLAGS=--quick)
	@.ci/bench $(BENCHFLAGS)

# How long `make soak` runs.
LASTING := 30m

soak: deps-test ## run a cluster under load; fails if time, memory or disk space grow (LASTING=30m)
	@.ci/bench soak --lasting $(LASTING)

proto: deps-check tools ## generate code from the .proto files
	PATH="$$PWD/bin/tools:$$PATH" go generate ./...

rocksdb: deps ## install RocksDB, and print the variables with which any go command finds it
	@deployments/toolchain/rocksdb/install.sh --env

kafka: ## run a Kafka broker on 127.0.0.1:9092, data under data/kafka, until Ctrl-C
	@deployments/toolchain/deps.sh kafka
	@deployments/toolchain/kafka/install.sh
	@deployments/kafka/broker.sh

s3: ## run an S3 server on 127.0.0.1:9000, data under data/s3, until Ctrl-C
	@deployments/toolchain/s3/install.sh
	@deployments/toolchain/s3/server.sh

deps: ## install what building needs, if it is missing
	@deployments/toolchain/deps.sh build
	@deployments/toolchain/go/install.sh
	@deployments/toolchain/rocksdb/install.sh

deps-run: deps ## the same, and redis-cli
	@deployments/toolchain/deps.sh client

deps-main: deps ## the same for `make test`
	@deployments/toolchain/deps.sh test kafka
	@deployments/toolchain/kafka/install.sh
	@[ "$$(uname -m)" != aarch64 ] || deployments/toolchain/foreign/redis-server --version > /dev/null

deps-system: deps-main ## the same for `make test-system`
	@deployments/toolchain/deps.sh system

deps-check: deps ## the same for `make check`
	@deployments/toolchain/deps.sh check
	@deployments/toolchain/linters/install.sh
	@deployments/toolchain/web/install.sh

deps-test: deps-system deps-check ## the same for all tests and checks
	@deployments/toolchain/deps.sh release
	@deployments/toolchain/clients/install.sh
	@deployments/toolchain/s3/install.sh

clean: ## remove what was built, and the local cluster's data
	rm -rf bin dist data
