# The commands for this project. Each one first creates or updates .venv, so you do not have to install anything.

.DEFAULT_GOAL := help
.PHONY: help demo dist test test-all test-release test-rootless quick coverage docs samples bench differential fresh stock compose-test explore maelstrom nemesis check lint-fix proto lock clean runtime dev
MAKEFLAGS += --no-print-directory

# No container of a test or benchmark reaches the internet.
bench differential explore maelstrom nemesis: export SHOAL_NODE_INTERNET = false
PYTHON_HERE := .venv/bin/python
SIDE_BY_SIDE := --dist loadgroup --no-loadscope-reorder --numprocesses
# Without a path in tests/, pytest would look for a user's tests.
OUR_TESTS := -c tests/pytest.ini --rootdir . -o testpaths=tests
PYTEST = $(PYTHON_HERE) -m pytest $(OUR_TESTS) $(if $(CI),--durations=10)
# Runs the tests that pytest's arguments $1 select; $2 extends the marker expression. Many tests wait for something, so two
# cores can run three. Tests in real time run last, and alone, also if others have failed.
# pytest exits with 5 if it selects no test, which one of the two phases may do.
in_two_phases = $(PYTEST) $(SIDE_BY_SIDE) 3 -m "not alone $2" $1; first=$$?; $(PYTEST) -m "alone $2" $1; \
	case $$first,$$? in 0,0 | 0,5 | 5,0) true ;; *) false ;; esac
# `make check` runs the first folder, and a step of CI the second.
CHECKED_ELSEWHERE := --ignore tests/checks --ignore tests/promises
ORDINARY_TESTS = $(call in_two_phases,$(or $(ONLY),$(CHECKED_ELSEWHERE)),and not long)
# Offers to install missing system packages, runs $1, and says what was left out, also if $1 has failed.
with_system_packages = $(PYTHON_HERE) requirements/system.py offer || exit; ($1); status=$$?; \
	$(PYTHON_HERE) requirements/system.py report && exit $$status

help: ## show this list
	@sed -n 's/^\([a-z-]*\):.*## /\1\t/p' Makefile | while IFS="$$(printf '\t')" read -r target words; do \
		printf '%s\n' "$$words" | fold -s -w 59 | { read -r first; \
			printf '  make %-13s %s\n' "$$target" "$$first"; sed 's/^/                     /'; }; done

demo: runtime ## take the guided tour; with a pause after each part: make demo ARGS=--step
	@$(call with_system_packages,.venv/bin/shoal demo $(ARGS))

dist: runtime ## build the wheel and the source archive of the last commit into dist/, with their checksums
	@sh requirements/dist.sh

test: dev ## run the ordinary tests, in about ten minutes and without a network; only some: make test ARGS="tests/node/wire -k vxlan"
ifdef ARGS
	@$(PYTHON_HERE) -m pytest $(OUR_TESTS) $(ARGS)
else
	@$(call with_system_packages,$(ORDINARY_TESTS))
endif

test-all: dev ## run the ordinary and the long tests; one area: make test-all ONLY=tests/shoal/guest
	@$(call in_two_phases,$(ONLY),and not release)

test-release: dev ## run what only a release needs: published bugs, other releases of tools, further seeds and, as root, real engines
	@$(PYTEST) -m release $(ONLY)
ifndef ONLY
	@make --keep-going differential compose-test
endif

ROOTLESS_TESTS := tests/e2e/test_try*.py tests/e2e/test_private_copies.py tests/shoal/guest tests/e2e/test_gallery.py
test-rootless: PYTEST = sh tests/tools/rootless.sh "$(AS)" $(PYTHON_HERE) -m pytest $(OUR_TESTS) -p no:cacheprovider $(ARGS)
test-rootless: dev ## run the long tests of `shoal try`, the guest kernel and the gallery without root; root names a user: make test-rootless AS=alice
	@$(call in_two_phases,$(or $(ONLY),$(ROOTLESS_TESTS)))

quick: dev ## run the quick tests, in about two minutes
	@$(PYTHON_HERE) -m pytest $(OUR_TESTS) $(SIDE_BY_SIDE) 2 -m "not (slow or long or alone)" $(CHECKED_ELSEWHERE) $(ARGS)

coverage: PYTEST = .venv/bin/coverage run -m pytest $(OUR_TESTS)
coverage: dev ## measure which lines `make test` runs; only some tests: make coverage ONLY=tests/shoal/judge
	@rm -rf build/coverage && mkdir -p build/coverage
	@($(ORDINARY_TESTS)); status=$$?; \
	.venv/bin/coverage combine --quiet && .venv/bin/coverage report && .venv/bin/coverage html && exit $$status

bench: dev ## run all benchmarks; only one: make bench ONLY=requests; to update docs/: make bench DOCS=1 PORCUPINE=FOLDER
	@PATH="$(CURDIR)/.venv/bin:$$PATH" $(PYTHON_HERE) -m tests.tools.bench $(ONLY) $(if $(DOCS),--docs) $(ARGS)

differential: dev ## compare with a real Docker engine, as root; one script: make differential ONLY=ports
	@$(PYTHON_HERE) -m tests.tools.differential $(ONLY) $(ARGS)

fresh: dev ## run the README's commands on a minimal Debian 13, as root; on 12, with only git, make and Python: make fresh DEBIAN=12 PACKAGES=bare
	@$(PYTHON_HERE) -m tests.tools.fresh $(if $(DEBIAN),--debian $(DEBIAN)) $(if $(PACKAGES),--packages $(PACKAGES)) \
		$(if $(ONLY),"ARGS=$(ONLY)") $(ARGS)

stock: dev ## test on an emulated Debian with systemd and Debian's kernels, and on arm64, as root; only a part: make stock ONLY=limits
	@$(PYTHON_HERE) -m tests.tools.stock $(ONLY)

compose-test: dev ## test compose.yaml and deploy/ on real Docker engines, as root; only a part: make compose-test ONLY=cluster; measure: ONLY=figures; try by hand: ONLY=shell
	@$(PYTHON_HERE) -m tests.tools.compose $(ONLY)

explore: dev ## plant bugs, and check that the invariants find them; one: make explore ONLY=reply-lost; programs of users: make explore PROGRAMS=pysyncobj SEEDS=1-1000; solutions of labs: make explore LABS=all SEEDS=1000; verdicts on a store with known mistakes: make explore VERDICTS=10000, and on generated projects, histories or replies: make explore VERDICTS=2000 OF=projects; network faults against their model: make explore FAULTS=300 PATHS=fast-path; branches against runs from boot: make explore BRANCHES=100; published bugs of real systems: make explore BUGS=all BUDGET=15m; `shoal try` on published bugs of libraries: make explore YARDSTICK=all, and on public projects: make explore PROJECTS=all TABLE=FILE
ifdef BUGS
	@$(PYTHON_HERE) -m tests.tools.real_bugs $(BUGS) $(if $(BUDGET),--budget $(BUDGET)) $(ARGS)
else ifdef YARDSTICK
	@$(PYTHON_HERE) -m tests.tools.yardstick $(YARDSTICK) $(ARGS)
else ifdef PROJECTS
	@$(PYTHON_HERE) -m tests.tools.projects $(PROJECTS) $(if $(TABLE),--table "$(TABLE)") $(ARGS)
else ifdef FAULTS
	@$(PYTHON_HERE) -m tests.tools.fault_model $(FAULTS) $(if $(PATHS),--paths $(PATHS)) $(ARGS)
else ifdef VERDICTS
	@$(PYTHON_HERE) -m tests.tools.known_truth$(if $(OF),.$(OF)) $(VERDICTS) $(ARGS)
else ifdef BRANCHES
	@$(PYTHON_HERE) -m tests.tools.branches $(BRANCHES) $(ARGS)
else ifdef LABS
	@.venv/bin/shoal lab verify $(patsubst all,labs/[0-9]*,$(LABS)) --only-solution --seeds $(or $(SEEDS),1000)
else
	@$(PYTHON_HERE) $(if $(PROGRAMS),-m tests.tools.programs_under_test $(PROGRAMS), \
		-m tests.tools.defects $(if $(ONLY),--only $(ONLY))) $(if $(SEEDS),--seeds $(SEEDS)) $(ARGS)
endif

maelstrom: dev ## run the demos of a checkout of Maelstrom: make maelstrom DEMOS=FOLDER
	@$(PYTHON_HERE) -m tests.tools.maelstrom_demos "$(DEMOS)" $(ARGS)

nemesis: dev ## use and break a cluster at the same time: make nemesis SECONDS=300 SEED=7
	@$(PYTHON_HERE) -m tests.tools.nemesis $(if $(SECONDS),--seconds $(SECONDS)) $(if $(SEED),--seed $(SEED)) $(ARGS)

docs: ## build the documentation as a website, and check all links
	@sh requirements/setup.sh docs
	@$(PYTHON_HERE) docs/build.py

samples: dev ## renew the sample outputs and pictures of the manual from real runs, as root; only some: make samples ONLY=try.md
	@$(PYTHON_HERE) -m tests.tools.samples $(ONLY) $(ARGS)

check: dev ## check formatting, types, imports, generated code, pages and wording
	@echo "ruff check";        $(PYTHON_HERE) -m ruff check --quiet .
	@echo "ruff format";       $(PYTHON_HERE) -m ruff format --quiet --diff .
	@echo "mypy --strict";     $(PYTHON_HERE) -m mypy --no-error-summary
	@echo "import-linter";     .venv/bin/lint-imports --no-logo
	@echo "generated code";    $(PYTHON_HERE) proto/generate.py --check
	@echo "tests/checks";      $(PYTEST) --quiet $(SIDE_BY_SIDE) 2 -m "not long" tests/checks

lint-fix: dev ## format the code, and correct simple mistakes
	@$(PYTHON_HERE) -m ruff check --fix .
	@$(PYTHON_HERE) -m ruff format .

proto: dev ## generate node/rpc from proto/
	@$(PYTHON_HERE) proto/generate.py

lock: ## write requirements/*.lock from pyproject.toml; newer versions: make lock ARGS=--upgrade
	@sh requirements/compile.sh $(ARGS)

clean: ## delete .venv and all generated files
	@rm -rf .venv build dist shoal.libs bench-results *.egg-info .*_cache .hypothesis
	@find . -name __pycache__ -type d -prune -exec rm -rf {} +

runtime: ## install or update only what the shoal command needs
	@sh requirements/setup.sh runtime

dev:
	@sh requirements/setup.sh dev
