# Every target works on a clean checkout: it makes the Python environment and installs what it needs, and says so before.
# State is kept outside of the tree (${SLUICE_CACHE:-~/.cache/sluice}), but for .venv, build/ and artifacts/.
SHELL := /bin/sh
VENV ?= .venv
PYTHON := $(VENV)/bin/python
E2E ?=
BENCH ?=
SUITE ?=
# The time in seconds, so that each night's seeds are new.
SEED ?= $(SLUICE_BEGUN)
HISTORIES ?= 1000
export VENV
# Programs of Python start a third faster from compiled files; __pycache__ isn't committed.
unexport PYTHONDONTWRITEBYTECODE
# When the outermost make began: the times that demo and tests tell have the setup in them.
export SLUICE_BEGUN := $(or $(SLUICE_BEGUN),$(shell date +%s))

.DEFAULT_GOAL := help
.PHONY: help setup venv check unit binaries images e2e-images integration cluster-up cluster-down demo demo-disaster demo-down \
	demo-switchover e2e test suites new-seeds verify-coverage older-kafka oldest-kubernetes newest-kubernetes \
	bench docs picture lock generate clean clean-cache

help: ## This list
	@grep -E '^[a-z0-9%-]+:.*## ' $(MAKEFILE_LIST) | awk -F ':.*## ' '{ printf "  make %-17s %s\n", $$1, $$2 }'

demo: ## From nothing to a first replay of real data, on a local Kubernetes
	@hack/setup.sh demo
	@$(PYTHON) -m demo up

demo-disaster: ## Archive the flights, destroy their cluster, restore it, and check every record
	@hack/setup.sh demo
	@$(PYTHON) -m demo disaster

demo-switchover: ## Move a running producer and consumer to a standby cluster, and check every record
	@hack/setup.sh demo
	@$(PYTHON) -m demo switchover

demo-down: venv ## Remove everything that the demos made
	@$(PYTHON) -m demo down

test: setup ## check, and every kind once with real servers, in 25 minutes (KEEP=1: the local Kubernetes stays)
	@$(PYTHON) -m hack.run_suites core

test-%: setup ## The other tests of a subject (hack/suites.py), such as test-replay, or a part, such as test-replay-workers; test-all: every test
	@$(PYTHON) -m hack.run_suites $*

# Without the Python environment, whose setup would print more than the list.
suites: ## The names of all suites as JSON, for the jobs of the hosted workflow
	@python3 -m hack.suites

# The nightly workflow runs the next five targets.
new-seeds: venv ## Histories of the simulation that haven't run before (SEED=1 HISTORIES=10: chosen ones)
	$(PYTHON) -m tests.simulation --seed $(SEED) --histories $(HISTORIES)
	$(PYTHON) -m tests.simulation --seed $(SEED) --histories $$(( ($(HISTORIES) + 4) / 5 )) --theme production small

verify-coverage: venv ## Repeat the histories in drawn.tsv; fails if one had to be replaced or removed
	$(PYTHON) -m tests.simulation.coverage --verify
	git --no-pager diff --exit-code -- tests/simulation/coverage/drawn.tsv

KAFKA_VERSIONS = $(shell $(PYTHON) -c 'from sluice.versions import KAFKA_VERSIONS; print(*KAFKA_VERSIONS)')
TESTS_OF_EACH_KAFKA = $(shell grep -rl --include='test_*.py' TESTED_VERSIONS tests/integration)

older-kafka: binaries ## Tests that repeat with each Kafka version, on all; integration tests of make test, on each older one
	SLUICE_TEST_KAFKA='$(KAFKA_VERSIONS)' $(VENV)/bin/pytest -n 2 --dist loadfile $(TESTS_OF_EACH_KAFKA)
	set -e; for version in $(filter-out $(lastword $(KAFKA_VERSIONS)),$(KAFKA_VERSIONS)); do \
		SLUICE_TEST_KAFKA=$$version $(MAKE) --no-print-directory integration SUITE=core; \
	done

# Helm 3 is the default, and also the oldest supported version.
oldest-kubernetes: ## make test and the suite install, on the oldest supported Kubernetes and Helm
	SLUICE_KUBERNETES=1.30.3 $(MAKE) --no-print-directory test test-install

newest-kubernetes: ## make test and the suite install, on the newest Kubernetes and Helm
	SLUICE_KUBERNETES=1.37.3 SLUICE_HELM=4.3.3 $(MAKE) --no-print-directory test test-install

check: venv ## Static checks and the quick unit tests (the inner loop)
	$(VENV)/bin/ruff format --check -q .
	# Without its cache, which doesn't notice that a module that imports are sorted by has come or gone.
	@$(VENV)/bin/ruff check -q --no-cache .
	$(VENV)/bin/mypy
	PYTHONPATH=operator $(VENV)/bin/lint-imports --no-cache
	$(PYTHON) -m sluice.api.generate --check
	@$(MAKE) --no-print-directory unit SUITE=core

# Only the quick tests have a short time limit. Some of the simulation's take 20 seconds on an idle computer.
unit: venv ## All unit tests, also those that use the simulation; only those: SUITE=simulation
	$(VENV)/bin/pytest -n auto $(if $(filter core,$(SUITE)),--timeout=60) $(if $(SUITE),--suite=$(SUITE)) tests/unit

# Tests mostly wait for servers, so that three workers share two cores well; each starts servers of its own.
# make test runs both targets at once, with two workers each. Two groups of scenarios are all that most suites have.
CHOSEN = $(if $(SUITE),--suite=$(SUITE)) --no-loadscope-reorder

integration: binaries ## Tests with a real API server and real Kafka processes; those of a suite: SUITE=replay
	$(VENV)/bin/pytest --durations=15 $(CHOSEN) -n $(if $(filter core,$(SUITE)),2,3) --dist loadfile tests/integration

e2e: binaries e2e-images cluster-up ## Scenarios on the local Kubernetes; some of them: E2E=replay, or SUITE=replay
	$(VENV)/bin/pytest --durations=15 $(if $(E2E),e2e/test_$(subst -,_,$(E2E))*.py,$(CHOSEN) -n $(if $(SUITE),2,3) --dist loadscope e2e)

binaries: setup ## Programs of the tests and of the local Kubernetes, built into the cache
	@$(PYTHON) -m e2e.cluster binaries

images: setup ## Operator and broker images, as archives in build/images
	@$(PYTHON) -m hack.images

e2e-images: setup
	@$(PYTHON) -m hack.images operator broker:default

cluster-up: setup ## The local Kubernetes: kind where Docker is, else the embedded one (NODES=3: of three nodes)
	@$(PYTHON) -m e2e.cluster up $(if $(NODES),--nodes $(NODES))

cluster-down: venv ## Remove the local Kubernetes
	@$(PYTHON) -m e2e.cluster down

bench: setup ## A benchmark: make bench BENCH=replay (ARGS='--help': what else it can be told)
	@test -n "$(BENCH)" || { echo "which one? make bench BENCH=<name>, of:"; ls bench; exit 2; }
	@$(PYTHON) -m bench.$(subst -,_,$(BENCH)) $(ARGS)

docs: venv ## The manual as a site with search, in build/site; fails if a link is broken
	@$(PYTHON) -m hack.docs_site

picture: venv ## docs/dashboard.png, from the running demo (ARGS='--help': from another cluster)
	@hack/setup.sh fonts
	@$(PYTHON) -m hack.picture $(ARGS)

generate: venv ## CRDs, the chart's copy of them and docs/reference, from the models
	@$(PYTHON) -m sluice.api.generate

lock: venv ## Resolve the lock files anew
	@hack/lock.sh

setup: ## Check this machine; install Debian packages (said before) and the Python environment
	@hack/setup.sh

venv:
	@hack/setup.sh python

clean: ## Remove build/, artifacts/ and the Python environment (the cache: make clean-cache)
	rm -rf build artifacts $(VENV) operator/sluice/kafka/records/*.so

clean-cache: venv ## Remove the cache with all that was built and downloaded, and the images
	@$(PYTHON) -m hack.clean
