# Makes files that are in the repository: fixtures, the names of Kubernetes, pictures, and the recording of the demo.

.PHONY: fixtures keep-rules kubernetes-names pictures recording

# The fixtures are in the repository, so that tests need none of this. FIXTURES="clean-3.5 xfs" makes only these two.
# FROM=folder uses volumes from another machine. EXPORTS=1 keeps the existing fixtures, and adds what etcdutl says about
# their dbs as snapshot files. Needs root, loop mounts and Debian packages.
fixtures: ## Makes real etcd volumes for the tests (needs root)
	@tools/fixtures/make $(INSTALLED)/fixtures $(FIXTURES)
	@tools/fixtures/replay-journals

# restic's answers are in the repository too. This takes 5 minutes, and fetches Debian's restic.
keep-rules: ## Asks restic what it keeps, for the tests of retention
	@tools/fixtures/keep-rules $(INSTALLED)/fixtures

# Run this after a new version of Kubernetes. It fetches the sources from Debian and crates.io.
kubernetes-names: ## Writes the names in Kubernetes' objects
	@mkdir -p $(INSTALLED)/kubernetes
	python3 tools/objects/names.py $(INSTALLED)/kubernetes functions/kubernetes/src/names.txt

pictures: dashboard ## Takes the pictures of the dashboard
	@ETCD=$(ETCD) $(TARGET)/debug/dashboard pictures pictures

# Run this after a change of what the demo prints. If the demo fails, the old recording stays.
recording: check-tools local-aws build-demo ## Records the demo as an animated SVG for the README
	@$(TARGET)/debug/demo > $(TARGET)/demo.txt
	@python3 tools/recording/record.py $(TARGET)/demo.txt pictures/demo.svg
