# Everything is built into .venv, from the sources of this folder and nothing else.
# `make` alone prints the usual targets. PYTHON=python3.12 chooses another interpreter.

SHELL := /bin/bash
PYTHON ?= python3
PORT ?= 6379
DIR ?= ./data
NODES ?= 3
CLUSTER_PORT ?= 7001
CLUSTER_DIR ?= ./data/local
ARGS ?=
PYTHONS ?= python3.11 python3.12 python3.13 python3.14
WORKERS ?= $(shell echo $$(($$(nproc) + 2)))
SECONDS_OF_FUZZ ?= 60

BIN := .venv/bin
# In the order of tests/conftest.py: by itself xdist would begin with all that waits, and end with all that computes.
SIDE_BY_SIDE := -n $(WORKERS) --dist loadgroup --no-loadscope-reorder
# Thousands of small nodes in one process: their large tables shall come from the system, which has them zeroed.
# .ci/install unpacks promtool into build/tools.
# Some tests run make or read SEEDS, and must not inherit the options and variables of this make.
TESTING := env -u MAKEFLAGS -u ARGS -u SEEDS MALLOC_MMAP_THRESHOLD_=4000000 PATH="$$PATH:$(CURDIR)/build/tools/usr/bin"
PYTEST := $(TESTING) $(BIN)/pytest
CI_PYTEST := $(PYTEST) --level ci --durations 15
WHEN_IDLE = $(shell chrt --idle 0 true 2> /dev/null && echo chrt --idle 0 || echo nice -n 19)
# A scenario at its full size keeps two cores busy with nodes at their default time-outs, so nothing else may run.
ON_TWO_CORES_EACH := -n $(shell echo $$((($$(nproc) + 1) / 2)))
BENCHMARKS = $(sort elastic engine follow json $(patsubst benchmarks/%/__main__.py,%,$(wildcard benchmarks/*/__main__.py)))
LINTERS := ruff types cython-lint cython-style
SOURCES := $(shell find resp_kv engine cluster -name '*.pyx' -o -name '*.pxd' -o -name '*.h')
SOURCES += $(filter-out %/__init__.py,$(wildcard $(patsubst %.pxd,%.py,$(filter %.pxd,$(SOURCES)))))
# Compiled modules whose source is gone: Python would import them in place of what has come instead.
LEFT_OVER := $(shell find resp_kv engine cluster -name '*.so' | while read -r file; do \
	[ -e "$${file%%.*}.pyx" ] || [ -e "$${file%%.*}.py" -a -e "$${file%%.*}.pxd" ] || \
	[[ "$$file" == engine/_cython.* ]] || echo "$$file"; done)
NEEDED := .venv/.needed
TOOLS := .venv/.tools
INSTALLED := .venv/.installed
COMPILED := .venv/.compiled
RUNTIME := .venv/.runtime
RUNNABLE := .venv/.runnable
READY := .venv/.ready
LOWEST := build/lowest
# What the environment tells the compiler. The file changes when that does, and the modules are built again.
FLAGS := .venv/.flags
export FLAGS_NOW := $(strip $(foreach name,CC CFLAGS CPPFLAGS LDFLAGS LDSHARED,$(name)=$($(name))))
INSTALL := RESP_KV_MODULES=no $(BIN)/python -m pip install -q --disable-pip-version-check --no-compile --no-build-isolation

.DEFAULT_GOAL := help
ifeq ($(MAKELEVEL),0)
.NOTPARALLEL:                  # what can go side by side does so by itself
endif
.PHONY: help help-more build serve cluster test test-ci test-release test-cost test-fast test-e2e test-failover test-faults test-lowest test-upgrade sim property-long crash-long lint lint-deploy $(LINTERS) test-bytecode format docs bench demo-autoscale soak fuzz wheels \
	differential cluster-clients check clean distclean $(LEFT_OVER) \
	ci-in-turn ci-old-release ci-this-release ci-mixed-releases ci-simulator
ifneq ($(FLAGS_NOW),$(shell cat $(FLAGS) 2> /dev/null))
.PHONY: $(FLAGS)
endif

help:
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  make %-14s %s\n", $$1, $$2 }' Makefile
	@echo "'make help-more' lists the targets for rarer tasks."

help-more:
	@awk -F ':.*#: ' '/^[a-z0-9-]+:.*#: / { printf "  make %-16s %s\n", $$1, $$2 }' Makefile

build: $(READY)  ## make .venv and compile what changed

serve: $(RUNNABLE)  ## run one node; PORT=6379 DIR=./data ARGS="--maxmemory 1gb"
	@exec $(BIN)/resp-kv serve --bind 127.0.0.1 --port $(PORT) --dir "$(DIR)" $(ARGS)

cluster: $(RUNNABLE)  ## run a cluster of NODES=3 with Sentinels and the console; ARGS=--standalone, see resp-kv local --help
	@exec $(BIN)/resp-kv local --nodes $(NODES) --port $(CLUSTER_PORT) --dir "$(CLUSTER_DIR)" --sentinel --dev $(ARGS)

test: $(READY)  ## linters and the quick tests, in the time of a first build; WORKERS=4 at a time
	@$(MAKE) --no-print-directory --output-sync -j 2 $(LINTERS) test-bytecode
	$(PYTEST) $(SIDE_BY_SIDE) --level quick tests

# In a new clone, each worker would compile all tests and libraries for itself. The run that follows shows errors.
test-bytecode:
	@$(PYTEST) --collect-only --level quick tests > /dev/null || true

test-ci: $(READY)  ## what CI runs after make test: the slow tests, the simulator and the upgrade
	@$(MAKE) --no-print-directory --keep-going -j 3 ci-in-turn timed-ci-simulator timed-ci-old-release

# A stage runs even if an earlier one has failed.
ci-in-turn:
	@status=0; for stage in ci-this-release ci-mixed-releases; do \
		$(MAKE) --no-print-directory timed-$$stage || status=$$?; \
	done; exit $$status

timed-%:
	@$(MAKE) --no-print-directory $*; status=$$?; echo "== $* took $$SECONDS s"; exit $$status

ci-old-release:
	$(BIN)/python -m tests.upgrade.releases > /dev/null

ci-this-release:
	$(CI_PYTEST) $(SIDE_BY_SIDE) tests --ignore tests/upgrade --ignore tests/sim

ci-mixed-releases: ci-old-release
	$(CI_PYTEST) $(SIDE_BY_SIDE) tests/upgrade

# The simulator has a clock of its own, so it can do with the CPU time that the other stages leave idle. One of its
# tests may then wait for as long as they take. Its output comes in one piece.
ci-simulator:
	@output=$$($(WHEN_IDLE) $(CI_PYTEST) $(SIDE_BY_SIDE) -n $$(nproc) --timeout 7200 tests/sim 2>&1); \
		status=$$?; printf '\n%s\n' "$$output"; exit $$status

test-release: $(READY)  ## the long tests and SEEDS=5000 new seeds, in hours; goes on where it was interrupted
	@$(TESTING) $(BIN)/python -m tests.release $(if $(SEEDS),--seeds $(SEEDS)) $(if $(MINUTES),--minutes $(MINUTES)) $(ARGS)

test-cost: $(READY)  #: CPU time of each test file, with its servers; LEVEL=quick, ci or release
	$(PYTEST) $(SIDE_BY_SIDE) -p tests.cost --level $(or $(LEVEL),quick) $(or $(ARGS),tests)

sim: $(READY)  ## simulated clusters under faults: SEEDS=10000 SCENARIO=tempest, SEED=1 the first; see python -m tests.sim --help
	$(BIN)/python -m tests.sim --seed $(or $(SEED),1) --seeds $(or $(SEEDS),1000) $(if $(SCENARIO),--scenario $(SCENARIO))

test-fast: $(READY)  #: unit and tidy tests only, a minute
	$(PYTEST) -n $$(nproc) --dist loadgroup -m "not slow and not long" tests --ignore=tests/e2e --ignore=tests/property \
		--ignore=tests/fuzz --ignore=tests/sim

test-e2e: $(READY)  #: real processes and real clients only
	$(BIN)/pytest $(SIDE_BY_SIDE) tests/e2e

test-failover: $(READY)  #: three nodes at their defaults, while a leader is cut off, behind, empty, busy, dead or slow; ARGS="-k spread"
	$(BIN)/pytest -vv $(ON_TWO_CORES_EACH) -m long tests/e2e/failover --ignore tests/e2e/failover/test_faults.py $(ARGS)

test-faults: $(READY)  #: the same nodes under commands of all kinds, with cut links, failing followers and faults in a row
	$(BIN)/pytest -vv $(ON_TWO_CORES_EACH) -m long tests/e2e/failover/test_faults.py $(ARGS)

test-upgrade: $(READY)  #: builds the release before from the history, and upgrades three nodes of it under load
	$(BIN)/pytest -s -m '' tests/upgrade/test_upgrade.py $(ARGS)

# The libraries come first on the path, so that the compiled modules and the test tools of .venv are reused.
test-lowest: $(READY) $(LOWEST)/.installed  #: the lowest versions of libraries that pyproject.toml allows
	LOWEST=yes PYTHONPATH="$(abspath $(LOWEST))" $(BIN)/pytest tests/package/test_libraries.py \
		tests/resp_kv/autoscale tests/resp_kv/cli/test_output.py tests/resp_kv/metrics $(ARGS)

$(LOWEST)/.installed: pyproject.toml | $(READY)
	@rm -rf $(LOWEST)
	@$(BIN)/python -m pip install -q --disable-pip-version-check --no-compile --no-warn-conflicts \
		--target $(LOWEST) $$($(BIN)/python tests/package/lowest.py autoscale | tr -d ' ')
	@touch $@

fuzz: $(READY)  #: hostile bytes, SECONDS_OF_FUZZ=60 for each format
	FUZZ_SECONDS=$(SECONDS_OF_FUZZ) $(BIN)/pytest tests/fuzz

cluster-clients: $(READY)  #: five cluster clients against Redis Cluster and us, while nodes join, leave, die and return
	$(BIN)/pytest -s -m long tests/e2e/against_redis_cluster

differential: $(READY)  #: random commands against Redis 8.8 for MINUTES=10; SEED=n EPISODE=n repeats a failure
	$(BIN)/python -m tests.e2e.differential --minutes $(or $(MINUTES),10) $(if $(SEED),--seed $(SEED)) $(if $(EPISODE),--episode $(EPISODE)) $(ARGS)

property-long: $(READY)  #: the engine against a dict for hours; MODEL_EXAMPLES=5000 MODEL_STEPS=100
	MODEL_EXAMPLES=$(or $(MODEL_EXAMPLES),5000) MODEL_STEPS=$(or $(MODEL_STEPS),100) \
		$(BIN)/pytest --timeout 86400 --hypothesis-profile explore tests/property/test_engine_model.py

crash-long: $(READY)  #: power failures at every operation of 20 runs, all kinds of remains; bit flips
	CRASH_POINT_RUNS=20 CRASH_POINT_VARIANTS=7 BIT_FLIPS=5000 \
		$(BIN)/pytest --timeout 86400 tests/engine/test_crash_points.py tests/engine/test_bit_flips.py

lint: $(INSTALLED)  ## ruff, cython-lint and mypy
	@$(MAKE) --no-print-directory --output-sync -j 2 $(LINTERS)

lint-deploy: $(READY)  #: check the files under deploy/; installs its linters, and needs npx and promtool
	@$(BIN)/python -m pip install -q --disable-pip-version-check check-jsonschema kubernetes-validate
	$(BIN)/check-jsonschema --builtin-schema vendor.compose-spec deploy/docker/compose.yaml
	$(BIN)/kubernetes-validate --strict deploy/kubernetes/*.yaml
	npx --yes dockerfile-utils@0.16.3 lint deploy/docker/Dockerfile
	$(BIN)/pytest tests/tidy/test_deploy.py

ruff:
	$(BIN)/ruff check .

types:
	$(BIN)/mypy

cython-lint:
	$(BIN)/cython-lint --no-pycodestyle engine cluster resp_kv

# cython-lint would start pycodestyle once for each file. These are the rules that it leaves out for Cython.
cython-style:
	$(BIN)/pycodestyle --filename '*.pyx,*.pxd' --max-line-length 110 engine cluster resp_kv \
		--ignore E121,E123,E126,E133,E203,E211,E225,E226,E227,E241,E242,E251,E271,E272,E275,E4,E704,E9,W5

format: $(INSTALLED)  #: sort imports and repair what ruff can repair
	$(BIN)/ruff check --fix .

docs: $(READY)  ## generate the references of commands, directives and metrics, and build the site
	$(BIN)/python -m docs.generate
	$(BIN)/python -m sphinx -W --keep-going -q -c docs . build/site
	@echo "open build/site/docs/index.html"

# A name is that of a package in benchmarks/, unless it stands here.
BENCHMARK_elastic := transfer --resize --alone --gigabytes 1
BENCHMARK_engine := engine.compare
BENCHMARK_json := documents
BENCHMARK_follow := cluster.follow
CHOSEN = $(or $(NAME),server)
bench: $(READY)  ## run the benchmark NAME=ycsb with ARGS="--help"; benchmarks/README.md has the names
	@[ -n "$(filter $(CHOSEN),$(BENCHMARKS))" ] || \
		{ echo "There is no benchmark '$(CHOSEN)'. The names are: $(BENCHMARKS)"; exit 2; }
	$(BIN)/python -m benchmarks.$(or $(BENCHMARK_$(CHOSEN)),$(CHOSEN)) $(ARGS)

demo-autoscale: $(READY)  #: a cluster that follows its load for 3 minutes, and docs/autoscale.svg of it
	$(BIN)/python -m benchmarks.elastic.autoscale $(ARGS)

soak: $(READY)  #: real nodes under random faults for MINUTES=10, three and then five, with SEED=n again; what was acknowledged must be found
	$(BIN)/python -m tests.soak --minutes $(or $(MINUTES),10) $(if $(SEED),--seed $(SEED)) $(ARGS)
	$(BIN)/python -m tests.soak --minutes $(or $(MINUTES),10) $(if $(SEED),--seed $(SEED)) --nodes 5 $(ARGS)

wheels: $(NEEDED)  #: wheels for the Pythons that are at hand, into dist/; PYTHONS="python3.12 python3.13"
	@$(BIN)/python -m pip install -q --disable-pip-version-check auditwheel patchelf
	@rm -rf build/wheels build/lib* build/temp*
	@for python in $(PYTHONS); do \
		$$python -c 'import sys; sys.exit(sys.version_info < (3, 11))' 2> /dev/null || continue; \
		echo "compiling for $$($$python --version), which takes a few minutes"; \
		$$python -m pip wheel -q --disable-pip-version-check --no-deps -w build/wheels . || exit 1; \
	done
	@[ -d build/wheels ] || { echo "no Python 3.11 or newer among: $(PYTHONS); choose one: make wheels PYTHONS=python3"; exit 1; }
	@PATH="$(BIN):$$PATH" $(BIN)/auditwheel repair -w dist build/wheels/*.whl
	@ls dist

check: $(RUNNABLE)  #: verify every byte of DIR=./data while no server uses it
	$(BIN)/resp-kv check "$(DIR)"

clean:  #: remove what was compiled; keeps .venv and data
	find resp_kv engine cluster -name '*.so' -delete -o -name '*.c' -delete
	rm -rf build *.egg-info .pytest_cache .mypy_cache .ruff_cache .hypothesis $(COMPILED) $(READY) $(RUNNABLE)

distclean: clean  #: remove .venv as well; keeps data
	rm -rf .venv

# The compiler takes both cores for minutes and pip one for a minute: they share them.
$(READY): $(SOURCES) setup.py $(FLAGS) pyproject.toml $(TOOLS) $(LEFT_OVER)
	@$(MAKE) -s --no-print-directory -j 2 $(COMPILED) $(INSTALLED)
	@touch $@

# The same without the tools for tests and docs, which a server does not need.
$(RUNNABLE): $(SOURCES) setup.py $(FLAGS) pyproject.toml $(TOOLS) $(LEFT_OVER)
	@$(MAKE) -s --no-print-directory -j 2 $(COMPILED) $(RUNTIME)
	@touch $@

$(COMPILED): $(SOURCES) setup.py $(FLAGS) $(TOOLS) $(LEFT_OVER)
	@$(BIN)/python setup.py -q build_ext --inplace
	@touch $@

$(FLAGS): | $(NEEDED)
	@printf '%s\n' "$$FLAGS_NOW" > $@

$(LEFT_OVER):
	@rm -f $@

# Without build isolation: one Cython, one setuptools.
$(INSTALLED): pyproject.toml $(TOOLS)
	@echo "installing dependencies and development tools into .venv"
	@$(INSTALL) -e '.[dev]'
	@touch $@ $(RUNTIME)

# With hiredis, redis-py parses the tools' replies in C.
$(RUNTIME): pyproject.toml $(TOOLS)
	@echo "installing dependencies into .venv"
	@$(INSTALL) -e . hiredis
	@touch $@

$(TOOLS): pyproject.toml $(NEEDED)
	@$(BIN)/python -c 'import tomllib; print(*tomllib.load(open("pyproject.toml", "rb"))["build-system"]["requires"], sep="\n")' > .venv/build-requires.txt
	@$(BIN)/python -m pip install -q --disable-pip-version-check -r .venv/build-requires.txt
	@touch $@

$(NEEDED):
	@$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 11))' || { echo "Python 3.11 or newer is needed; choose one: make PYTHON=python3.12 ..."; exit 1; }
	@$(PYTHON) -c 'import venv, ensurepip' 2> /dev/null || { echo "Python's venv module is missing: apt-get install python3-venv"; exit 1; }
	@$(PYTHON) -c 'import os, sysconfig; os.stat(os.path.join(sysconfig.get_path("include"), "Python.h"))' 2> /dev/null || { echo "Python's C headers are missing: apt-get install python3-dev"; exit 1; }
	@command -v $${CC:-cc} > /dev/null || { echo "A C compiler is missing: apt-get install build-essential"; exit 1; }
	@$(PYTHON) -m venv .venv
	@touch $@
