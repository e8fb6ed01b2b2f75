# Every target works on a clean checkout. It creates the Python environment, and lists and installs any missing tools.
# The targets write only .venv, build/ and artifacts/ here. Downloads go to ${SLUICE_CACHE:-~/.cache/sluice}.
SHELL := /bin/sh
VENV ?= .venv
PYTHON := $(VENV)/bin/python
E2E ?=
BENCH ?=
SUITE ?=
# The first seed is the current time in seconds, so that each nightly run uses new seeds.
SEED ?= $(SLUICE_BEGUN)
HISTORIES ?= 1000
export VENV
# Let Python write __pycache__, because programs then start a third faster.
unexport PYTHONDONTWRITEBYTECODE
# The start time of the outermost make, so that the durations that the demo and the tests print include the setup.
export SLUICE_BEGUN := $(or $(SLUICE_BEGUN),$(shell date +%s))

.DEFAULT_GOAL := help
.PHONY: help setup venv lint check unit binaries images e2e-images integration cluster-up cluster-down demo demo-disaster demo-down \
	demo-switchover e2e test suites new-seeds verify-coverage older-kafka oldest-kubernetes newest-kubernetes \
	bench docs picture lock generate clean clean-cache

help: ## Print this list
	@grep -E '^[a-z0-9%-]+:.*## ' $(MAKEFILE_LIST) | awk -F ':.*## ' '{ printf "  make %-17s %s\n", $$1, $$2 }'

demo: ## Start a local Kubernetes cluster with Kafka, and replay real flight data
	@hack/setup.sh demo
	@$(PYTHON) -m demo up

demo-disaster: ## Archive the flights, destroy their cluster, restore it, and check every record
	@hack/setup.sh demo
	@$(PYTHON) -m demo disaster

demo-switchover: ## Move a running producer and consumer to a standby cluster, and check every record
	@hack/setup.sh demo
	@$(PYTHON) -m demo switchover

demo-down: venv ## Remove everything that the demos created
	@$(PYTHON) -m demo down

test: setup ## Run make check and the core tests with real servers, in up to 25 minutes (KEEP=1 keeps the local cluster)
	@$(PYTHON) -m hack.run_suites core

test-%: setup ## Run one suite (test-replay), one part of a suite (test-replay-workers), or all tests (test-all)
	@$(PYTHON) -m hack.run_suites $*

# This target doesn't depend on venv, because the setup's messages would make the output invalid JSON.
suites: ## Print the names of all suites and parts as JSON, which the hosted workflow uses for its jobs
	@python$$(cat .python-version) -m hack.suites

# The nightly workflow runs the next five targets.
new-seeds: venv ## Run the simulation with new random seeds (to choose them: SEED=1 HISTORIES=10)
	$(PYTHON) -m harness.simulation --seed $(SEED) --histories $(HISTORIES)
	$(PYTHON) -m harness.simulation --seed $(SEED) --histories $$(( ($(HISTORIES) + 4) / 5 )) --theme production sickness small

verify-coverage: venv ## Check that each simulated history in drawn.tsv still covers its spec field
	$(PYTHON) -m harness.simulation.coverage --verify
	git --no-pager diff --exit-code -- harness/simulation/coverage/drawn.tsv

KAFKA_VERSIONS = $(shell $(PYTHON) -c 'from sluice.versions import KAFKA_VERSIONS; print(*KAFKA_VERSIONS)')
TESTS_OF_EACH_KAFKA = $(shell grep -rl --include='test_*.py' TESTED_VERSIONS tests/integration)

older-kafka: binaries ## Run the core and the version-dependent integration tests on the older Kafka versions too
	SLUICE_TEST_KAFKA='$(KAFKA_VERSIONS)' $(VENV)/bin/pytest -n 2 --dist loadfile $(TESTS_OF_EACH_KAFKA)
	set -e; for version in $(filter-out $(lastword $(KAFKA_VERSIONS)),$(KAFKA_VERSIONS)); do \
		SLUICE_TEST_KAFKA=$$version $(MAKE) --no-print-directory integration SUITE=core; \
	done

# Helm 3 is the default, and also the oldest supported version.
oldest-kubernetes: ## Run make test and make test-install on the oldest supported Kubernetes and Helm
	SLUICE_KUBERNETES=1.30.3 $(MAKE) --no-print-directory test test-install

newest-kubernetes: ## Run make test and make test-install on the newest Kubernetes and Helm
	SLUICE_KUBERNETES=1.37.3 SLUICE_HELM=4.3.3 $(MAKE) --no-print-directory test test-install

lint: venv ## Run only the static checks: formatting, lint, complexity, types, import layers and generated files
	$(VENV)/bin/ruff format --check -q .
	@# Ruff's cache doesn't notice when a new or deleted module changes the order of imports, so it is disabled.
	@$(VENV)/bin/ruff check -q --no-cache .
	$(VENV)/bin/complexipy
	$(VENV)/bin/mypy
	PYTHONPATH=operator $(VENV)/bin/lint-imports --no-cache
	$(PYTHON) -m sluice.api.generate --check

check: lint ## Run the static checks and the quick unit tests, which need no servers
	@$(MAKE) --no-print-directory unit SUITE=core

# Only the quick tests have a short time limit. Some of the simulation's take 20 seconds on an idle computer.
unit: venv ## Run all unit tests (for only those that use the simulation: SUITE=simulation)
	$(VENV)/bin/pytest -n auto $(if $(filter core,$(SUITE)),--timeout=60) $(if $(SUITE),--suite=$(SUITE)) tests/unit

# These tests mostly wait for servers, so three pytest workers fit on two cores. Each worker starts its own servers.
# make test runs the next two targets at the same time, with two workers each. The scenarios of a single suite also get
# two workers, because most suites have only two groups of scenarios.
CHOSEN = $(if $(SUITE),--suite=$(SUITE)) --no-loadscope-reorder

integration: binaries ## Run the tests with a real API server and real Kafka processes (for one suite: SUITE=replay)
	$(VENV)/bin/pytest --durations=15 $(CHOSEN) -n $(if $(filter core,$(SUITE)),2,3) --dist loadfile tests/integration

e2e: binaries e2e-images cluster-up ## Run the end-to-end scenarios on the local cluster (for some of them: E2E=replay or SUITE=replay)
	$(VENV)/bin/pytest --durations=15 $(if $(E2E),e2e/test_$(subst -,_,$(E2E))*.py,$(CHOSEN) -n $(if $(SUITE),2,3) --dist loadscope e2e)

binaries: setup ## Download or build the programs that the tests and the local cluster need
	@$(PYTHON) -m harness.local_kubernetes binaries

images: setup ## Build the operator and broker images, as archives in build/images
	@$(PYTHON) -m hack.images

e2e-images: setup
	@$(PYTHON) -m hack.images operator broker:default

cluster-up: setup ## Start the local Kubernetes cluster, with kind if Docker is available (for three nodes: NODES=3)
	@$(PYTHON) -m harness.local_kubernetes up $(if $(NODES),--nodes $(NODES))

cluster-down: venv ## Remove the local Kubernetes cluster
	@$(PYTHON) -m harness.local_kubernetes down

bench: setup ## Run a benchmark, as in make bench BENCH=replay (to list its options, add ARGS=--help)
	@test -n "$(BENCH)" || { echo "Choose a benchmark with make bench BENCH=<name>. The bench directory contains:"; ls bench; exit 2; }
	@$(PYTHON) -m bench.$(subst -,_,$(BENCH)) $(ARGS)

docs: venv ## Build the manual into a site with search in build/site, and check its links
	@$(PYTHON) -m hack.docs_site

picture: venv ## Update the screenshot docs/dashboard.png from the running demo (to list the options: ARGS=--help)
	@hack/setup.sh fonts
	@$(PYTHON) -m hack.picture $(ARGS)

generate: venv ## Generate the CRDs, the chart's copy of them, the dashboards, and the reference of fields, metrics and commands
	@$(PYTHON) -m sluice.api.generate

lock: venv ## Update the lock files of the Python dependencies
	@hack/lock.sh

setup: ## Check this computer, list and install missing Debian packages, and create the Python environment
	@hack/setup.sh

venv:
	@hack/setup.sh python

clean: ## Remove build/, artifacts/ and the Python environment, but not the cache
	rm -rf build artifacts $(VENV) operator/sluice/kafka/records/*.so

clean-cache: venv ## Remove the cache of downloaded and built programs, and the images
	@$(PYTHON) -m hack.clean
