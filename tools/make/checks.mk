# The checks that compile nothing: of the documents, the recording, the Python sources, the template and the local AWS.

.PHONY: check-without-cargo check-docs check-recording check-python check-links check-template

check-without-cargo: local-aws check-docs check-recording check-python target/template.checked target/local-aws.checked

# The check of the template reads neither what is installed or compiled, nor the tools in Rust, nor these files.
NOT_READ := -name node_modules -o -name __pycache__ -o -path tools/programs -o -path tools/stand-in -o -path tools/make \
	-o -path tools/recording -o -path tools/costs -o -path tools/emulator

# `make test` repeats these checks only after a change of a file that they read.
target/template.checked: template.yaml docs/deploy.md $(wildcard functions/*/Cargo.toml) \
	$(shell find infra tools \( $(NOT_READ) \) -prune -o -type f -print) | stack-tools
	@$(MAKE) check-template
	@mkdir -p $(@D) && touch $@

target/local-aws.checked: $(wildcard tools/local-aws/*.py) | local-aws
	$(LOCAL_AWS_PYTHON) -m unittest discover --start-directory tools/local-aws
	@mkdir -p $(@D) && touch $@

check-docs: check-tools stack-tools ## Checks the documents' links, names, commands and costs
	@python3 -m unittest discover --start-directory tools/costs
	@SAM_CLI_TELEMETRY=0 $(STACK_PYTHON) -m unittest discover --start-directory tools/docs
	@cd tools/docs && $(STACK_PYTHON) -m unittest printed_commands

check-recording: check-build-tools ## Tests the recorder, and that the README's recording is up to date
	@python3 -m unittest discover --start-directory tools/recording

check-python: stack-tools ## Lints the Python sources, and checks their types
	@$(STACK)/bin/ruff check --no-cache tools
	@$(STACK)/bin/mypy --cache-dir $(TARGET)/mypy --disallow-untyped-defs --ignore-missing-imports --no-site-packages \
		--disable-error-code import-untyped --follow-imports silent $$($(STACK)/bin/ruff check --show-files tools | grep '\.py$$')

check-links: check-build-tools stack-tools ## Checks the links to other sites (needs the internet)
	@cd tools/docs && $(STACK_PYTHON) -m unittest elsewhere

check-template: check-build-tools stack-tools $(INSTALLED)/checkov/.ready ## SAM, cfn-lint, checkov, parliament, and the release's template
	@tools/stack/check $(STACK) $(INSTALLED)/checkov
