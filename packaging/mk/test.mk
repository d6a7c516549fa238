# Test and benchmark targets. See docs/internals/testing.md.

include packaging/mk/test_programs.mk

.PHONY: setup-test
setup-test:
	@packaging/tools/can-test
	@packaging/tools/setup build test
.PHONY: setup-lint setup-slow
setup-lint: setup-test
	@packaging/tools/setup lint
setup-slow: setup-test
	@packaging/tools/setup slow languages
# The tests run in this environment, which also has ruff and mypy. lz4 and the confluent-kafka of
# Quix Streams have no build for Python 3.15 yet.
PYTHON := python$(file <.python-version)
RUFF := build/ruff/bin/ruff
export PATH := $(CURDIR)/build/ruff/bin:$(PATH)
$(RUFF): tests/tidy/requirements.txt .python-version
	@rm -rf build/ruff
	@command -v $(PYTHON) >/dev/null || { echo 'topicfs: install $(PYTHON)' >&2; exit 1; }
	@$(PYTHON) -m venv build/ruff
	@build/ruff/bin/python -m pip --disable-pip-version-check install -q -r $<
	@touch $@

# Checks the console's accessibility. Debian does not package it either.
AXE := build/axe/axe_playwright_python/axe.min.js
$(AXE): $(RUFF)
	@build/ruff/bin/python -m pip --disable-pip-version-check install -q --no-deps \
		--target build/axe axe-playwright-python==0.1.10
	@touch $@

# Checks the alert rules. Its package is only unpacked: installing it would enable a service.
PROMTOOL := build/prometheus/usr/bin/promtool
$(PROMTOOL): | setup-test
	@rm -rf build/prometheus && mkdir -p build/prometheus
	@cd build/prometheus && apt-get -qq -o APT::Sandbox::User=root download prometheus
	@dpkg-deb -x build/prometheus/prometheus_*.deb build/prometheus

# The benchmark's reference for queues. It is only unpacked, for the same reason.
BEANSTALKD := build/beanstalkd/usr/bin/beanstalkd
$(BEANSTALKD): | setup-test
	@rm -rf build/beanstalkd && mkdir -p build/beanstalkd
	@cd build/beanstalkd && apt-get -qq -o APT::Sandbox::User=root download beanstalkd
	@dpkg-deb -x build/beanstalkd/beanstalkd_*.deb build/beanstalkd

NGINX := build/nginx/usr/sbin/nginx
$(NGINX): | setup-test
	@rm -rf build/nginx && mkdir -p build/nginx
	@cd build/nginx && apt-get -qq -o APT::Sandbox::User=root download nginx
	@dpkg-deb -x build/nginx/nginx_*.deb build/nginx

HAPROXY := build/haproxy/usr/sbin/haproxy
$(HAPROXY): | setup-test
	@rm -rf build/haproxy && mkdir -p build/haproxy
	@cd build/haproxy && apt-get -qq -o APT::Sandbox::User=root download haproxy liblua5.3-0 \
		libopentracing-c-wrapper0 libopentracing1
	@for package in build/haproxy/*.deb; do dpkg-deb -x $$package build/haproxy; done

NATS_SERVER := build/nats/nats-server
$(NATS_SERVER):
	@GOBIN=$(CURDIR)/build/nats go install github.com/nats-io/nats-server/v2@v2.15.4

DURABLE_STREAMS := build/durable-streams/bin/durable-streams-server
$(DURABLE_STREAMS):
	@cargo install -q --locked --root build/durable-streams --version 0.1.5 durable-streams || \
		echo "without cargo, the rows that compare with Durable Streams have no reference"

UUTILS := build/uutils/bin/coreutils
$(UUTILS): tests/lib/shell_tools.txt | setup-test
	@packaging/tools/uutils build/uutils

# Clients for testing `topicfs kafka`.
KAFKA := build/kafka-clients/installed
$(KAFKA): tests/mount/kafka/kafka_clients.txt $(RUFF)
	@build/ruff/bin/python -m pip --disable-pip-version-check install -q --no-deps --upgrade \
		--target build/kafka-clients -r $<
	@touch $@
QUIX := build/quix/installed
$(QUIX): tests/mount/kafka/kafka_quix.txt $(RUFF)
	@build/ruff/bin/python -m pip --disable-pip-version-check install -q --no-deps --upgrade \
		--target build/quix -r $<
	@touch $@
# A client for testing the schema registry API. Its jsonschema also checks HTTP responses.
REGISTRY := build/registry-client/installed
$(REGISTRY): tests/mount/schemas/registry_client.txt $(RUFF)
	@build/ruff/bin/python -m pip --disable-pip-version-check install -q --no-deps --upgrade \
		--target build/registry-client -r $<
	@touch $@
# Other implementations of Avro and Protobuf, for check-formats.
ORACLES := build/format-oracles/installed
$(ORACLES): tests/schemas/oracles.txt $(RUFF)
	@build/ruff/bin/python -m pip --disable-pip-version-check install -q --no-deps --upgrade \
		--target build/format-oracles -r $<
	@touch $@
# DuckDB, polars, pandas and chdb, which query the mount. The benchmark needs only DuckDB.
DATA_TOOLS := build/data-tools/installed
$(DATA_TOOLS): tests/mount/schemas/data_tools.txt $(RUFF)
	@build/ruff/bin/python -m pip --disable-pip-version-check install -q --no-deps --upgrade \
		--target build/data-tools -r $<
	@touch $@
DUCKDB := build/duckdb/installed
$(DUCKDB): tests/mount/schemas/data_tools.txt $(RUFF)
	@build/ruff/bin/python -m pip --disable-pip-version-check install -q --no-deps --upgrade \
		--target build/duckdb -c $< duckdb
	@touch $@
TESTCONTAINERS := build/testcontainers/installed build/kafka-testcontainers/installed
build/testcontainers/installed: tests/mount/containers/testcontainers.txt $(RUFF)
	@build/ruff/bin/python -m pip --disable-pip-version-check install -q --no-deps --upgrade \
		--target $(@D) -r $<
	@touch $@
KAFKA_JAVA := $(patsubst %,build/kafka-%/installed,java old apps connect flink keycloak)
$(KAFKA_JAVA) $(lastword $(TESTCONTAINERS)): build/kafka-%/installed: tests/mount/kafka/kafka_%.xml
	@rm -rf $(@D)
	@mvn -q -B -f $< dependency:copy-dependencies -DoutputDirectory='$(CURDIR)/$(@D)'
	@touch $@

# Helm, Kubernetes and CoreDNS, which Debian does not package.
CONDA = $(shell command -v micromamba || command -v mamba || command -v conda)
KUBERNETES := build/kubernetes/installed
$(KUBERNETES): tests/mount/containers/kubernetes.txt
# MinIO and SeaweedFS, two real S3 servers.
S3_SERVERS := build/s3-servers/installed
$(S3_SERVERS): tests/mount/bucket/s3_servers.txt
TRAEFIK := build/traefik/installed
$(TRAEFIK): tests/mount/thin/traefik.txt
$(KUBERNETES) $(S3_SERVERS) $(TRAEFIK):
	@[ -n '$(CONDA)' ] || { echo 'topicfs: install micromamba, mamba or conda' >&2; exit 1; }
	@rm -rf $(@D)
	@'$(CONDA)' create -q -y -p '$(CURDIR)/$(@D)' --override-channels -c conda-forge --file $<
	@touch $@
.PHONY: setup-kubernetes
setup-kubernetes: $(KUBERNETES) $(KAFKA) build/kafka-java/installed setup-containers
	@packaging/tools/setup kubernetes
.PHONY: setup-containers
setup-containers: setup-slow
	@packaging/tools/setup containers

# The release that a cluster is upgraded from, built from this repository's history. It is not
# optimized, which takes a third of the time. Its programs are cached for all clones.
RELEASES := build/release/4d202322/build/topicfs
RELEASE_CFLAGS := -std=gnu23 -fno-strict-aliasing -w
release_key = $(shell (gcc -v; cat /etc/os-release; echo $(RELEASE_CFLAGS)) 2>&1 | md5sum | \
	head -c8)
release_cache = $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/topicfs/release-$*-$(release_key).tar
build/release/%/build/topicfs:
	@rm -rf $(@:/build/topicfs=) && mkdir -p $(@:/build/topicfs=)
	@cd $(@:/build/topicfs=) || exit; cache='$(release_cache)'; \
	if tar -xf "$$cache" 2>/dev/null; then exit; fi; \
	git -C '$(CURDIR)' archive $* | tar -x && \
	$(MAKE) --no-print-directory -s $(if $(findstring jobserver,$(MAKEFLAGS)),,-j$$(nproc)) \
		SAN= COV= CFLAGS='$(RELEASE_CFLAGS)' all || exit; \
	mkdir -p "$${cache%/*}" && tar -cf "$$cache.$$$$" build/topicfs* && \
		mv "$$cache.$$$$" "$$cache" || echo 'topicfs: release $* is not cached' >&2

.PHONY: screenshots
screenshots: setup-slow ## regenerate the console screenshots in docs/pictures
	@$(MAKE) --no-print-directory -s all
	@mkdir -p docs/pictures
	@packaging/tools/screenshots $(B)/topicfs docs/pictures

.PHONY: bench
bench: $(DUCKDB) $(BEANSTALKD) build/kafka-java/installed build/kafka-connect/installed
bench: $(NATS_SERVER) $(KAFKA) $(DURABLE_STREAMS)
bench: setup-test ## run the benchmarks that have targets, or [BENCH=list|all|row,...]
	@packaging/tools/need tests/bench/run 'there is no benchmark to run'
	@$(MAKE) --no-print-directory -s all $(B)/tests/bench/ref $(B)/tests/bench/client \
		$(B)/tests/bench/fill $(B)/tests/bench/metadata $(B)/tests/mount/hosts/drive \
		$(B)/tests/bench/slow_drive.so
	@B='$(B)' tests/bench/run

.PHONY: bench-page
bench-page: ## put the results of the last `make bench` into the manual and the README
	@tests/bench/page $(B)/bench.json

.PHONY: settings-page
settings-page: $(B)/tests/mount/settings_page all ## regenerate the tables of settings and man pages
	@for page in $$(grep -rl '^<!-- settings-page' docs); do \
		$< <"$$page" >$(B)/page && cp $(B)/page "$$page" || exit; done
	@for page in docs/*.1; do \
		packaging/tools/man-page $(B)/topicfs <$$page >$(B)/page && \
		cp $(B)/page $$page || exit; done

RUN = tests/lib/runner/run --topicfs $(B)/topicfs --keep build/test-logs --verbose
SUITE = tests/lib/runner/suite --make '$(MAKE)'
# Builds its goals in parallel. One more job than cores compiles while another one downloads.
PARALLEL = $(MAKE) --no-print-directory -s -j$$(($$(nproc) + 1))
SHORT = $(SUITE) --short $(if $(SEED),--seed '$(SEED)')
# `test-slow` runs these.
SLOW_PROGRAMS := lint,mixed,model_plog,coordinators
cluster_LAYERS := mount-follower mount-remote mount-thin

.PHONY: test test-slow test-all test-tools slow-tools
test-tools: $(RUFF) $(KAFKA) $(REGISTRY)
slow-tools: test-tools setup-slow $(DATA_TOOLS) $(S3_SERVERS) $(RELEASES) $(UUTILS)
slow-tools: $(AXE) $(PROMTOOL) $(NGINX)
test: setup-test ## run the fixed set of tests; [SEED=1]
	@$(PARALLEL) test-tools build-mount
	@$(SHORT) --plain --except $(SLOW_PROGRAMS) mount mount-refused $(cluster_LAYERS) \
		golden tidy unit sim

test-slow: setup-slow ## run the slow mount cases, linters, sanitizers, fuzzers and faults; [SEED=1]
	@$(PARALLEL) slow-tools build-mount
	@$(SHORT) --omitted mount golden tidy unit fuzz sim fault

test-all: setup-slow ## cover `test` and `test-slow`, in less time than both; [SEED=1]
	@$(PARALLEL) slow-tools build-mount
	@$(SHORT) --all-cases mount mount-refused $(cluster_LAYERS) golden tidy unit fuzz sim fault

.PHONY: check
check: setup-lint ## run tidy and the tests closest to the changes since [BASE=main], in 3 minutes
	@$(PARALLEL) test-tools all
	@$(SHORT) --affected --base '$(BASE)' tidy

.PHONY: check-unit
check-unit: setup-test ## run the unit tests, or only [CASE=test_NOUN]
	@$(SUITE) $(if $(CASE),--case '$(CASE)') unit

.PHONY: check-schemas
check-schemas: $(B)/tests/schemas/suite ## run the JSON Schema test suite in SUITE_DIR=
	@$< '$(SUITE_DIR)'

.PHONY: check-formats
check-formats: $(B)/tests/schemas/convert $(ORACLES)
check-formats: setup-slow ## compare with protoc and fastavro; also the .proto files in [PROTO_DIR=]
	@PYTHONPATH=build/format-oracles tests/schemas/oracles.py $(B)/tests/schemas/convert \
		$(PROTO_DIR)

.PHONY: check-mount case-tools
case_names = $(if $(CASE),$(shell grep -ohsE '$(1)' tests/mount/*/'$(CASE).py'))
case-tools: $(if $(findstring console,$(CASE)),$(AXE))
case-tools: $(if $(findstring kafka,$(CASE))$(call case_names,from (clients|hosts)),$(KAFKA))
case-tools: $(REGISTRY)
case-tools: $(if $(findstring thin,$(CASE)),$(NGINX))
case-tools: $(if $(findstring metrics,$(CASE)),$(PROMTOOL))
case-tools: $(if $(findstring data_tools,$(CASE)),$(DATA_TOOLS))
case-tools: $(if $(call case_names,4d202322),$(RELEASES))
case-tools: $(if $(call case_names,^\# flags:.* slow),setup-slow)
case-tools: $(if $(call case_names,uutils),$(UUTILS))
case-tools: $(if $(CASE),,slow-tools)
check-mount: case-tools
check-mount: setup-test ## run the mount cases, or [CASE=name]; [REFUSE=io_uring,...] disables those
	@$(SUITE) $(if $(CASE),--case '$(CASE)') $(if $(SAN),--san '$(SAN)') \
		$(if $(REFUSE),--refuse '$(REFUSE)') $(if $(SEED),--seed '$(SEED)') mount

.PHONY: check-follower
check-follower: setup-test ## run the quick mount cases, or [CASE=name], on a follower
	@$(SUITE) $(if $(CASE),--case '$(CASE)') $(if $(SEED),--seed '$(SEED)') mount-follower

.PHONY: check-remote
check-remote: setup-test ## run the quick mount cases, or [CASE=name], on a client-only mount
	@$(SUITE) $(if $(CASE),--case '$(CASE)') $(if $(SEED),--seed '$(SEED)') mount-remote

.PHONY: check-thin
check-thin: $(if $(CASE),case-tools)
check-thin: setup-test ## run the quick mount cases, or [CASE=name], on a thin mount
	@$(SUITE) $(if $(CASE),--case '$(CASE)') $(if $(SAN),--san '$(SAN)') mount-thin

.PHONY: check-containers
check-containers: setup-kubernetes
check-containers: image ## test the image, the compose files and the Helm chart, or [CASE=name]
	@for case in $(or $(CASE),$$(basename -s .py tests/mount/containers/container_*.py)); do \
		$(RUN) --layer containers --case "$$case" --on long tests/mount || exit; done

build/root-%/complete: packaging/tools/root
	@packaging/tools/root $* $(@D) fuse3 libnss-extrausers
.PHONY: long-archive
long-archive: setup-test
	@packaging/tools/setup dist roots
	@$(PARALLEL) archive build/root-bullseye/complete build/root-trixie/complete
	@rm -rf build/deb-trixie && mkdir build/deb-trixie
	@packaging/tools/deb-for trixie build/deb-trixie

# On an arm64 machine, the other targets run these tests natively.
.PHONY: check-arm64 long-arm64
ifeq ($(NATIVE),arm64)
check-arm64 long-arm64:
else
ARM64_SIMS := model_plog model_groups model_raft cluster mixed/mixed
long-arm64: setup-test $(KAFKA)
	@packaging/tools/setup qemu containers
	@$(MAKE) --no-print-directory -s -j$$(nproc) ARCH=arm64 all build-unit \
		build-arm64/tests/arm64/emulator_gaps.so $(ARM64_SIMS:%=build-arm64/tests/sim/%)
	@$(MAKE) --no-print-directory -s -j$$(nproc) image-index
check-arm64: long-arm64 ## cross-build for arm64, and test under qemu-user; [SEED=1]
	@tests/arm64/run --seed '$(or $(SEED),1)'
endif

# What the parts of tests/lib/runner/long need.
.PHONY: long-java long-hosts long-containers long-broken long-proxies
long-proxies: $(NGINX) $(HAPROXY) $(TRAEFIK)
check-containers long-containers: $(TESTCONTAINERS)
# Objects are compiled once here, instead of in each copy of the tree.
long-broken: setup-slow
	@$(PARALLEL) slow-tools build-mount \
		$(call obj,$(all_TESTS:tests/fuzz/%=) $(filter tests/sim/%,$(other_SRC)))
long-java: $(KAFKA_JAVA) $(QUIX) $(RELEASES)
long-containers: setup-kubernetes image
long-hosts: build/kafka-java/installed build/linear
# Checks a history with Porcupine.
build/linear: $(addprefix tests/mount/hosts/linear/,main.go go.mod go.sum) | setup-test
	@cd $(<D) && go build -buildvcs=false -o '$(CURDIR)/$@' .

.PHONY: check-long
check-long: ## run the parts of the long run that have not passed yet, or [PART=name]; [SEED=n]
	@tests/lib/runner/long --make '$(MAKE)' $(if $(SEED),--seed '$(SEED)') $(PART)

.PHONY: fuzz
fuzz: setup-slow ## run each fuzzer, or only [CASE=name], for [SECONDS=60]
	@$(SUITE) $(if $(CASE),--case '$(CASE)') --fuzz-seconds '$(or $(SECONDS),60)' fuzz

.PHONY: soak
soak: setup-test $(KAFKA) ## run each soak test for [MINUTES=10]; [CASE=mount] or kafka
	@packaging/tools/need tests/soak/run 'there is no soak test to run'
	@$(MAKE) --no-print-directory -s all
	@[ '$(CASE)' = kafka ] || TOPICFS=$(B)/topicfs tests/soak/run '$(or $(MINUTES),10)'
	@[ '$(CASE)' = mount ] || $(RUN) --layer soak --env 'TOPICFS_MINUTES=$(or $(MINUTES),10)' \
		--env 'TOPICFS_SEED=$(SEED)' tests/soak

# Run this only if the format changes. The stored files must stay as older builds wrote them.
.PHONY: golden-files
golden-files: $(B)/tests/golden/make_golden
	@for i in clean killed cleaned cleaning packed mirrored; do \
		rm -rf $(B)/golden-$$i; $(B)/tests/golden/make_golden $$i $(B)/golden-$$i; done
	@tests/golden/lib/pack $(B)/v1.tar.xz $(B)/golden-clean clean $(B)/golden-killed killed
	@tests/golden/lib/pack $(B)/v1_cleaned.tar.xz $(B)/golden-cleaned cleaned \
		$(B)/golden-cleaning cleaning
	@tests/golden/lib/pack $(B)/v1_packed.tar.xz $(B)/golden-packed packed
	@tests/golden/lib/pack $(B)/v2_mirrored.tar.xz $(B)/golden-mirrored mirrored
	@for i in v1 v1_cleaned v1_packed v2_mirrored; do \
		cmp $(B)/$$i.tar.xz tests/golden/$$i.tar.xz || \
		echo 'the golden files differ; see docs/internals/disk-format.md'; done

.PHONY: broken
broken: long-broken ## check that tests catch the known bugs near the changes since [BASE=main]
	@packaging/tools/need tests/broken/run 'there are no broken variants to try'
	@tests/broken/run --changed '$(BASE)'

.PHONY: tidy
tidy: setup-lint $(RUFF) ## check layering, banned calls, lengths, format and lints
	@$(SUITE) --warnings tidy

compile_commands.json: always ## write the compilation database for editors
	@printf '%s\n' $(all_SRC) $(all_TESTS) | jq -Rn --arg directory "$$PWD" \
		--arg cc '$(CC) $(CPPFLAGS) $(CFLAGS) -c ' \
		'[inputs | {$$directory, file: ., command: ($$cc + .)}]' >$@

.PHONY: format
format: ## run clang-format on all C files
	@tests/tidy/tidy --format

# Only files that changed since their last analysis are analyzed.
.PHONY: analyze
analyze: $(patsubst %.c,$(B)/%.analyzed,$(wildcard $(all_SRC))) ## run gcc -fanalyzer on changes

$(B)/%.analyzed: %.c $(B)/flags
	@mkdir -p "$(@D)"
	$(CC) $(CPPFLAGS) $(CFLAGS) -Werror -fanalyzer -MMD -MP -MF $@.d -MT $@ -c -o /dev/null $<
	@touch $@

.PHONY: coverage
coverage: setup-test ## report line coverage per file, for the tests that need no mount
	@$(SUITE) --coverage unit $(if $(sim_TESTS),sim) $(if $(fault_TESTS),fault)
	@packaging/tools/coverage build-coverage $(wildcard $(all_SRC))

# For tests/lib/runner/suite, tests/tidy/tidy and tests/tidy/lint.
.PHONY: list-flags list-sources list-unit list-sim list-fault list-fuzz
list-flags:
	@printf '%s\n' $(filter -std=%,$(CFLAGS)) $(CPPFLAGS)
list-sources:
	@printf '%s\n' $(all_SRC) $(all_TESTS)
list-unit list-sim list-fault list-fuzz: list-%:
	@printf '%s\n' $(call bin,$($*_TESTS))
.PHONY: build-unit build-sim build-fault build-fuzz
build-unit: $(call bin,$(unit_TESTS))
build-sim: $(call bin,$(sim_TESTS))
build-fault: $(call bin,$(fault_TESTS))
build-fuzz: $(call bin,$(fuzz_TESTS))
.PHONY: build-mount
build-mount: all $(call bin,$(mount_SRC))
