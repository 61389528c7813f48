# Deploys the stack to an AWS emulator with the manual's commands, and invokes its functions.

.PHONY: test-stack

# Needs Linux, e2fsprogs, ss, zstd, the Git history, and etcd 3.3 or micromamba. TESTS=protokube filters the tests by name.
test-stack: check-tools local-aws build-program $(STACK)/.ready $(INSTALLED)/emulator/.ready $(ETCD_3_3) ## Tests everything from sam deploy to a restored etcd, on an emulator
	@ETCD_3_3=$(abspath $(ETCD_3_3)) EMULATOR_PYTHON=$(INSTALLED)/emulator/bin/python AWS_EC2_METADATA_DISABLED=true \
		TESTED_PROGRAMS=$(abspath $(or $(TESTED_PROGRAMS),$(TARGET)/debug)) PYTHONPATH=tools/local-aws:tools/stack \
		$(STACK_PYTHON) -m unittest discover --verbose --start-directory tools/emulator $(TESTS:%=-k %)
