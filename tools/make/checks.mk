# Checks that need no compilation: docs, demo recording, Python sources, template and local AWS.

.PHONY: check-without-cargo check-docs check-recording check-python check-links check-template check-architectures lint-template

check-without-cargo: local-aws check-docs check-recording check-python target/template.checked target/local-aws.checked

# Paths that the template check does not read: installed or compiled files, the Rust tools, and unrelated tools.
NOT_READ := -name node_modules -o -name __pycache__ -o -path tools/programs -o -path tools/stand-in -o -path tools/make \
	-o -path tools/recording -o -path tools/costs -o -path tools/emulator -o -path tools/build

# `make test` reruns these checks only when their inputs change.
target/template.checked: template.yaml README.md docs/console.md docs/deploy.md $(wildcard functions/*/Cargo.toml) \
	$(shell find infra tools \( $(NOT_READ) \) -prune -o -type f -print) | stack-tools
	@$(MAKE) lint-template
	@mkdir -p $(@D) && touch $@

target/local-aws.checked: $(wildcard tools/local-aws/*.py) | local-aws
	$(LOCAL_AWS_PYTHON) -m unittest discover --start-directory tools/local-aws
	@mkdir -p $(@D) && touch $@

check-docs: check-tools stack-tools ## Checks links, names, commands and costs in the docs
	@python3 -m unittest discover --start-directory tools/costs
	@SAM_CLI_TELEMETRY=0 $(STACK_PYTHON) -m unittest discover --start-directory tools/docs
	@cd tools/docs && $(STACK_PYTHON) -m unittest printed_commands

check-recording: check-build-tools ## Tests the recorder, and that the README's recording is up to date
	@python3 -m unittest discover --start-directory tools/recording

check-python: stack-tools ## Lints the Python sources, and checks their types
	@$(STACK)/bin/ruff check --no-cache tools
	@$(STACK)/bin/mypy --cache-dir $(TARGET)/mypy --disallow-untyped-defs --ignore-missing-imports --no-site-packages \
		--disable-error-code import-untyped --follow-imports silent $$($(STACK)/bin/ruff check --show-files tools | grep '\.py$$')

check-links: check-build-tools stack-tools ## Checks external links (needs internet access)
	@cd tools/docs && $(STACK_PYTHON) -m unittest elsewhere

check-template: target/template.checked check-architectures $(INSTALLED)/checkov/.ready ## Runs SAM, cfn-lint, checkov, parliament and the release template tests
	@tools/stack/scan $(STACK) $(INSTALLED)/checkov

check-architectures: check-build-tools $(STACK)/.ready $(INSTALLED)/release/.ready
	@cd tools/stack && PATH="$(INSTALLED)/release/bin:$$PATH" $(STACK_PYTHON) -m unittest architectures

lint-template: check-build-tools stack-tools
	@tools/stack/check $(STACK)
