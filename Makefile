# The commands for this project. Each one first creates or updates .venv, so you do not have to install anything.
# tests/tools/README.md lists the tools that fewer people need.

.DEFAULT_GOAL := help
.PHONY: help demo runtime dev test test-all test-release check lint-fix docs bench fresh dist clean
MAKEFLAGS += --no-print-directory

PYTHON_HERE := .venv/bin/python
# Without a path in tests/, pytest would look for a user's tests.
OUR_TESTS := -c tests/pytest.ini --rootdir . -o testpaths=tests
PYTEST := $(PYTHON_HERE) -m pytest $(OUR_TESTS) $(if $(CI),--durations=10)
ifdef RUN_AS
PYTEST := sh tests/tools/rootless.sh "$(RUN_AS)" $(PYTEST) -p no:cacheprovider
endif
# Many tests wait for something, so two cores can run three ordinary tests, or four long ones.
SIDE_BY_SIDE := --dist loadgroup --no-loadscope-reorder --numprocesses
# `make check` runs the first folder, and a step of CI the second.
ORDINARY_TESTS := $(PYTEST) $(SIDE_BY_SIDE) 3 -m "not long" $(or $(ONLY),--ignore tests/checks --ignore tests/promises)
# Offers to install missing system packages, runs $1, and says what was left out, also if $1 has failed.
with_system_packages = $(PYTHON_HERE) requirements/system.py offer || exit; ($1); status=$$?; \
	$(PYTHON_HERE) requirements/system.py report && exit $$status

help: ## show this list
	@sed -n 's/^\([a-z-]*\):.*## /\1\t/p' Makefile | while IFS="$$(printf '\t')" read -r target words; do \
		printf '%s\n' "$$words" | fold -s -w 59 | { read -r first; \
			printf '  make %-13s %s\n' "$$target" "$$first"; sed 's/^/                     /'; }; done

demo: runtime ## take the guided tour; with a pause after each part: make demo ARGS=--step
	@$(call with_system_packages,.venv/bin/shoal demo $(ARGS))

runtime: ## install or update only what the shoal command needs
	@sh requirements/setup.sh runtime

dev:
	@sh requirements/setup.sh dev

test: dev ## run the ordinary tests, without a network; only some: make test ARGS="tests/node/wire -k vxlan"
ifdef ARGS
	@$(PYTEST) $(ARGS)
else
	@$(call with_system_packages,$(ORDINARY_TESTS))
endif

# The live verdicts run last, also if other tests have failed. pytest exits with 5 if it selects no test, which one phase may do.
test-all: dev ## run the long tests, too; one area: make test-all ONLY=tests/shoal/engines/guest
	@$(PYTEST) $(SIDE_BY_SIDE) 4 -m "not alone and not release" $(ONLY) $(ARGS); first=$$?; \
	$(PYTEST) -m "alone and not release" $(ONLY) $(ARGS); \
	case $$first,$$? in 0,0 | 0,5 | 5,0) true ;; *) false ;; esac

test-release: dev ## run what only a release needs, as root: published bugs, other releases of tools, further seeds and real engines
	@failed=0; $(PYTEST) -m release $(ONLY) $(ARGS) || failed=1; \
	for tool in $(if $(ONLY),,differential compose); do $(PYTHON_HERE) -m tests.tools.$$tool || failed=1; done; \
	exit $$failed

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

docs: ## build the documentation as a website, and check all links
	@sh requirements/setup.sh docs
	@$(PYTHON_HERE) docs/build.py

bench: dev ## run all benchmarks; only one: make bench ONLY=requests
	@PATH="$(CURDIR)/.venv/bin:$$PATH" $(PYTHON_HERE) -m tests.tools.bench $(ONLY) $(if $(DOCS),--docs) $(ARGS)

fresh: dev ## run the README's commands on a minimal Debian, as root
	@$(PYTHON_HERE) -m tests.tools.fresh $(if $(DEBIAN),--debian $(DEBIAN)) $(if $(PACKAGES),--packages $(PACKAGES)) \
		$(if $(ONLY),"ARGS=$(ONLY)") $(ARGS)

dist: runtime ## build the wheel and the source archive of the last commit into dist/, with their checksums
	@sh requirements/dist.sh

clean: ## delete .venv and all generated files
	@rm -rf .venv build dist shoal.libs bench-results *.egg-info .*_cache .hypothesis
	@find . -name __pycache__ -type d -prune -exec rm -rf {} +
