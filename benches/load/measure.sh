#!/usr/bin/env bash
# What observing a release build costs (goal P22, and a scrape), and a PDF (P21). Server and load on a processor each; run
# nothing else meanwhile.
#
#   cargo build --release
#   LOADGEN=path/to/loadgen benches/load/measure.sh [p22|scrape|pdf]...
set -euo pipefail
cd "$(dirname "$0")/../.."

LOADGEN=${LOADGEN:?set LOADGEN to the load generator}
RUNS=${RUNS:-5}
target=${CARGO_TARGET_DIR:-target}/release
data=$(mktemp -d)
ulimit -n "$(ulimit -H -n)"
export HELIOS__CONNECTIONS__MAX=200000 HELIOS__RESEARCH__EVERYONE=true
export HELIOS__LIMITS__POLICIES__API__CAPACITY=1000000 HELIOS__LIMITS__POLICIES__ADDRESS__CAPACITY=1000000
taskset -c 0 "$target/helios" serve --listen 127.0.0.1:9301 --demo --data-dir "$data" \
  >/dev/null 2>&1 & server=$!
trap 'kill $server 2>/dev/null; wait; rm -rf "$data"' EXIT
until curl -fs http://127.0.0.1:9301/ready >/dev/null; do sleep 0.05; done

load() { taskset -c 1 "$LOADGEN" "$@" 2>/dev/null; }
helios() { load "$1" --addr 127.0.0.1:9301 --proto starling --method demo:echo --payload 64 --pid $server "${@:2}"; }
field() { python3 -c 'import json,sys; [print(json.loads(line)[sys.argv[1]]) for line in sys.stdin]' "$1"; }

# A second server sends spans to a collector that takes everything. The difference is smaller than that between two runs
# of one server, so both echo at the same time on the same processor: whatever disturbs one disturbs the other.
p22() {
  taskset -c 1 python3 benches/load/measure_http.py collector 9303 & local collector=$!
  OTEL_EXPORTER_OTLP_ENDPOINT=http://127.0.0.1:9303 HELIOS__TELEMETRY__TRACES__RATIO=0.01 taskset -c 0 \
    "$target/helios" serve --listen 127.0.0.1:9304 --demo --data-dir "$data/traced" >/dev/null 2>&1 & local traced=$!
  until curl -fs http://127.0.0.1:9304/ready >/dev/null; do sleep 0.05; done
  echo_on() { load rpc --addr "127.0.0.1:$1" --proto starling --method demo:echo --payload 64 --pid "$2" --warmup 0.5 --seconds 6 -c 64 -d 16 | field server_us_per_op; }
  for _ in $(seq "$RUNS"); do paste <(echo_on 9304 $traced) <(echo_on 9301 $server); done | python3 -c '
import statistics, sys
ratios = [float(traced) / float(plain) for traced, plain in map(str.split, sys.stdin)]
print(f"P22 echo with traces at 1 % / without: {statistics.median(ratios):.3f} ({min(ratios):.3f} to {max(ratios):.3f})")'
  kill $traced $collector
}
scrape() {
  python3 benches/load/measure_http.py topics 9301 1000
  helios idle -c 10000 --hold 20 --touch >/dev/null & local holder=$!
  sleep 12; python3 benches/load/measure_http.py scrape 9301; wait $holder
}
pdf() { python3 benches/load/measure_http.py pdf 9301; }

for goal in "${@:-p22 scrape pdf}"; do for one in $goal; do "$one"; done; done
