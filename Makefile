# `make test` sets up and runs every test; `make check` is the gate. Checking never writes.

# nextest runs each test in a process of its own and is faster; plain cargo runs the same tests.
TEST := $(shell command -v cargo-nextest >/dev/null 2>&1 && echo "nextest run" || echo test)
# What the Rust tests have built, so that nothing is compiled again: the examples bring the features of their dependencies.
BUILD := cargo build --workspace --features testing --bins --examples
NPM := client-js/node_modules/.package-lock.json
# Node applies the timeout to each file as a whole.
NODE_TEST := node --test --test-timeout=1800000

.PHONY: test check fmt clippy deny docs test-rust test-client test-console test-cluster test-python test-redis test-openapi test-observability test-packages test-backup client fuzz bench instructions gate measure soak races storm

# The tests that start the binary from other languages.
SUITES := test-client test-console test-cluster test-python test-redis test-openapi test-observability test-packages test-backup

test: test-rust $(SUITES)

# Most suites leave a core idle, so two run at a time. Clippy and the documentation get the rest, at the lowest priority.
check: fmt deny check-timed doctest instructions $(NPM) browser
	$(MAKE) -j2 check-suites check-lints

.PHONY: check-timed check-untimed check-suites check-first-half check-second-half check-lints
# Tests that assert their own duration run before the lints. The others run beside them, from a list of the binaries.
# Plain cargo has no such list, so it runs all tests first.
ifeq ($(TEST),test)
check-timed: test-rust
else
TIMED = $(shell sed -n '/^filter = """/,/^"""/{/"""/!p;}' .config/nextest.toml)
BINARIES := target/test-binaries.json
check-timed:
	mkdir -p target
	cargo nextest list --workspace --features testing --list-type binaries-only --message-format json >$(BINARIES)
	cargo $(TEST) --binaries-metadata $(BINARIES) -E '$(TIMED)'
check-untimed:
	MAKEFLAGS= cargo $(TEST) --binaries-metadata $(BINARIES) -E 'not ($(TIMED))'
endif

# Everything is built by now, and cargo would wait for the lock of the lints. The cluster's tests need both cores, and a
# browser drops its requests when they add network interfaces.
check-suites: check-untimed
	MAKEFLAGS= $(MAKE) -j2 check-first-half check-second-half
	MAKEFLAGS= $(MAKE) BUILD= test-cluster

# The halves take about as long. The suites that install Debian's packages are in one of them, because apt has a lock.
FIRST_HALF := test-console test-openapi
check-first-half:
	MAKEFLAGS= $(MAKE) BUILD= $(FIRST_HALF)
check-second-half:
	MAKEFLAGS= $(MAKE) BUILD= $(filter-out $(FIRST_HALF) test-cluster,$(SUITES))

check-lints:
	MAKEFLAGS= CARGO_TERM_QUIET=true nice -n 19 $(MAKE) clippy docs

fmt:
	cargo fmt --all --check

clippy:
	cargo clippy --workspace --all-targets --features testing -- -D warnings

# Licences, duplicate versions and sources of dependencies (deny.toml). Offline; needs cargo-deny, which CI installs.
deny:
	@if command -v cargo-deny >/dev/null; then cargo deny check licenses bans sources; \
	else echo "dependencies are not checked: cargo install --locked cargo-deny"; [ -z "$${CI:-}" ]; fi

# With the examples, dependencies have the features that `clippy` has checked them with, and are not checked again.
docs:
	RUSTDOCFLAGS="-D warnings" cargo doc --workspace --no-deps --features testing --lib --examples

# Without a choice of targets: with `--examples` they would be built as tests, and the programs that tests start be missing.
test-rust:
	cargo $(TEST) --workspace --features testing

.PHONY: doctest
doctest:
	cargo test --workspace --doc --features testing

# The client against the binary, in Node and in Chromium.
test-client: $(NPM) browser
	$(BUILD)
	cd client-js && node build.js --check && $(NODE_TEST) $$(ls test/*.test.js | grep -v -e /console -e /cluster)

# The console, in Chromium and Firefox.
test-console: $(NPM) browser
	$(BUILD)
	node console/build.js --check
	cd client-js && $(NODE_TEST) test/console*.test.js

# The client against nodes in network namespaces that fail.
test-cluster: $(NPM)
	$(BUILD)
	ulimit -n 65536 2>/dev/null || ulimit -n "$$(ulimit -H -n)"; cd client-js && $(NODE_TEST) --test-concurrency=1 test/cluster*.test.js

# Installs Debian's Chromium where none is found and it may. Elsewhere the browser's tests are skipped, and say so.
.PHONY: browser
browser:
	@node client-js/test/chromium.js >/dev/null || \
	  { command -v apt-get >/dev/null && [ "$$(id -u)" = 0 ] && apt-get update -qq && \
	    DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends chromium; } || \
	  echo "no Chromium found: install one or set CHROMIUM to its path to run the browser's tests"

# The Python client against the binary.
test-python:
	$(BUILD)
	clients/python/tests/run.sh

# The port of the store against redis-py, and Debian's redis-cli and redis-benchmark.
test-redis:
	$(BUILD)
	tests/redis/run.sh

# Every route that /api/v1/openapi.json describes, tried by schemathesis.
test-openapi:
	$(BUILD)
	tests/openapi/run.sh

# Rules, alerts and dashboards for Prometheus, which scrapes real servers.
test-observability:
	$(BUILD)
	tests/observability/run.sh

# Backups in a bucket of a local S3 server.
test-backup:
	$(BUILD)
	tests/backup/run.sh

# The image, the Debian package and the manifests of deploy.
test-packages:
	$(BUILD)
	tests/packages/run.sh

# More of what chance decides: a thousand kills and power cuts, ten thousand lives of clients over a bad cable, half an
# hour of subscribers that come and go, twenty minutes of nodes that fail under 2,000 sessions, and some with latency.
soak: $(NPM)
	HELIOS_RUNS=1000 cargo test --features testing --test properties -- --skip topic_soak --skip job_crash
	HELIOS_RUNS=10 HELIOS_JOBS=10000 cargo test --features testing --test properties job_crash
	ulimit -n 65536 2>/dev/null || ulimit -n "$$(ulimit -H -n)"; HELIOS_SOAK=$${HELIOS_SOAK:-1800} HELIOS_SOAK_SESSIONS=2000 \
	  cargo test --release --features testing --test properties topic_soak -- --nocapture
	HELIOS_PROXY_SOAK=120 HELIOS_PROXY_RATE=2000 cargo test --release -p helios-proxy --test proxy chaos -- --nocapture
	HELIOS_CLUSTER_FAULTS=200 cargo test --features testing --test behaviour cluster_faults -- --nocapture
	HELIOS_NATS_CUTS=10000 cargo test --features testing --test behaviour nats::what_a_cut_link
	HELIOS_LINK_CUTS=10000 cargo test --features testing --test behaviour cluster_links::no_publication
	HELIOS_CLUSTERS=10000 cargo test --release -p helios-cluster --lib -- whatever --nocapture
	$(BUILD)
	ulimit -n 65536 2>/dev/null || ulimit -n "$$(ulimit -H -n)"; cargo build --release && cd client-js && HELIOS_BIN=../target/release/helios \
	  HELIOS_CLUSTER_SECONDS=600 HELIOS_CLUSTER_SESSIONS=2000 HELIOS_RESTART_SESSIONS=2000 \
	  HELIOS_EDGE_KILLS=50 HELIOS_EDGE_SESSIONS=2000 node --test --test-concurrency=1 test/cluster*.test.js
	cd client-js && HELIOS_BIN=../target/release/helios HELIOS_ROUND_TRIP_MS=21 HELIOS_CLUSTER_SECONDS=120 node --test test/cluster.test.js
	cd client-js && HELIOS_RUNS=10000 node --test --test-timeout=3600000 test/*simulation.test.js

# Tests with threads that pause at random, for up to HELIOS_DELAY_MS (40). Needs Linux. ONLY names other suites, and
# TEST="nextest run NAME" single Rust tests. Those that measure time may fail without a fault.
races:
	mkdir -p target && cc -O2 -Wall -shared -fPIC -o target/delay_injection.so tests/races/delay_injection.c -ldl
	LD_PRELOAD="$(CURDIR)/target/delay_injection.so" NEXTEST_PROFILE=ci $(MAKE) -k $(or $(ONLY),test-rust test-client)

# Ten thousand sessions cut off at once and resumed, with and without topics (goal P6). Needs as many file descriptors.
storm:
	ulimit -n 65536 2>/dev/null || ulimit -n "$$(ulimit -H -n)"; \
	  HELIOS_STORM=$${HELIOS_STORM:-10000} cargo test --release --features testing --test properties storm -- --nocapture --test-threads 1

$(NPM): client-js/package.json client-js/package-lock.json
	cd client-js && npm ci

# Writes: the bundle and the declarations in client-js/dist.
client: $(NPM)
	cd client-js && node build.js
	node console/build.js

# A minute for each fuzz target. Needs cargo-fuzz; the nightly features it asks for are unlocked by the variable.
fuzz:
	cd fuzz && for target in frames messages tokens; do \
	  RUSTC_BOOTSTRAP=1 cargo fuzz run -s none $$target -- -max_total_time=60 -max_len=4096 || exit 1; done

bench:
	cargo bench --bench codecs
	cargo bench --bench store
	cargo bench --bench sessions

# Instructions of ten hot paths, against benches/gate/counts.json; UPDATE=1 writes that. Needs valgrind and libfaketime,
# which CI installs.
instructions:
	$(BUILD)
	@if command -v valgrind >/dev/null && ls /usr/lib/*/faketime >/dev/null 2>&1; then python3 -B -m benches.gate debug; \
	else echo "instructions are not counted: install valgrind and libfaketime"; [ -z "$${CI:-}" ]; fi

# The same for the release build, which takes a quarter of an hour, so `check` does not have it.
gate:
	cargo build --release
	python3 -B -m benches.gate release

# Writes the tables of docs/performance.md: all rows, or those of ONLY="echo fanout". benches/measure says what it needs.
measure:
	python3 -B -m benches.measure $(ONLY)
