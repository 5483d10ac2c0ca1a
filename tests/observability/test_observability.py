"""Every expression of the dashboards and rules finds data in a Prometheus that scrapes real servers."""

import asyncio
import json
import os
import pathlib
import re
import shutil
import socket
import subprocess
import tempfile
import time
import timeit
import unittest
import urllib.parse
import urllib.request

from helios_client import HeliosError, Starling
from tests.support import Proxy

ROOT = pathlib.Path(__file__).resolve().parents[2]
DEPLOY = ROOT / "deploy" / "observability"
BINARY = os.environ.get("HELIOS_BIN", str(ROOT / "target" / "debug" / "helios"))
RULES = ["recording.rules.yml", "alerts.rules.yml"]


def free_ports(count):
    sockets = [socket.socket() for _ in range(count)]
    for each in sockets:
        each.bind(("127.0.0.1", 0))
    ports = [each.getsockname()[1] for each in sockets]
    for each in sockets:
        each.close()
    return ports


def get(url):
    with urllib.request.urlopen(url, timeout=10) as answer:
        return answer.read()


def until(what, holds, patience=60):
    end = time.monotonic() + patience
    while time.monotonic() < end:
        try:
            if found := holds():
                return found
        except OSError:
            pass
        time.sleep(0.2)
    raise AssertionError(f"waited in vain until {what}")


def expressions():
    """What the dashboards show, with the name of the panel."""
    for path in sorted(DEPLOY.glob("*.dashboard.json")):
        dashboard = json.loads(path.read_text())
        for panel in dashboard["panels"]:
            for target in panel.get("targets", []):
                yield f"{path.name}: {panel['title']}", target["expr"].replace("$instance", ".*")


def problems(dashboard):
    """What Grafana would not show as it is meant."""
    panels, variables = dashboard["panels"], {one["name"] for one in dashboard["templating"]["list"]}
    ids = [panel["id"] for panel in panels]
    if len(ids) != len(set(ids)):
        yield "two panels have the same id"
    taken = {}
    for panel in panels:
        title, place = panel["title"], panel["gridPos"]
        for cell in ((x, y) for x in range(place["x"], place["x"] + place["w"]) for y in range(place["y"], place["y"] + place["h"])):
            if cell[0] >= 24 or taken.setdefault(cell, title) != title:
                yield f"{title} overlaps {taken.get(cell)}, or is too wide"
                break
        if panel["type"] == "row":
            continue
        refs = [target["refId"] for target in panel["targets"]]
        if len(refs) != len(set(refs)) or not panel["fieldConfig"]["defaults"].get("unit"):
            yield f"{title} has no unit, or two queries of one name"
        for name in re.findall(r"\$\{?(\w+)", json.dumps(panel)):
            if name not in variables and not name.startswith("__"):
                yield f"{title} uses the unknown variable {name}"


class Stack:
    """A server with a reverse proxy, a cluster of three nodes, and Prometheus."""

    def __init__(self):
        self.data = pathlib.Path(tempfile.mkdtemp(prefix="helios-observability-"))
        self.processes = []
        http, proxy, self.prometheus, *ports = free_ports(12)
        self.url, self.proxy = f"http://127.0.0.1:{http}", f"http://127.0.0.1:{proxy}"
        self.start(
            BINARY, "--listen", f"127.0.0.1:{http}", "--data-dir", self.data / "server",
            HELIOS__PROXY__LISTEN=f"127.0.0.1:{proxy}", HELIOS__PROXY__TO=f"127.0.0.1:{http}",
            HELIOS__AUTH__BCRYPT_COST="4", HELIOS__BACKUP__EVERY="1d", HELIOS__BACKUP__TO=str(self.data / "backups"),
            HELIOS__TELEMETRY__TRACES__ENDPOINT=f"file:{self.data}/traces.jsonl",
            HELIOS__TOPICS__NATS__SERVERS='["nats://127.0.0.1:1"]', HELIOS__TOPICS__NATS__EXPORT='["news"]',
            HELIOS__TOPICS__NAMESPACES__NEWS__HISTORY_SIZE="1",
            HELIOS__TOPICS__NATS__MIRROR='["scores"]', HELIOS__TOPICS__NAMESPACES__SCORES__HISTORY_SIZE="1",
        )
        raft, metrics, web = ports[:3], ports[3:6], ports[6:]
        peers = ",".join(f"node-{number}:127.0.0.1:{port}" for number, port in enumerate(raft))
        for number, port in enumerate(raft):
            self.start(
                BINARY, "serve", "--listen", f"127.0.0.1:{web[number]}", "--data-dir", self.data / f"node-{number}",
                "--raft=true", f"--raft-node-id=node-{number}", f"--raft-addr=127.0.0.1:{port}",
                f"--raft-peers={peers}", HELIOS__TELEMETRY__LISTEN=f"127.0.0.1:{metrics[number]}",
                HELIOS__ATLAS__LISTEN="127.0.0.1:0",
            )
        targets = ", ".join(f'"127.0.0.1:{port}"' for port in [http, *metrics])
        config = (DEPLOY / "prometheus.yml").read_text()
        config = config.replace("15s", "1s").replace('"127.0.0.1:8080"', targets)
        (self.data / "prometheus.yml").write_text(config)
        for name in RULES:
            shutil.copy(DEPLOY / name, self.data)
        self.start(
            "prometheus", f"--config.file={self.data}/prometheus.yml", f"--storage.tsdb.path={self.data}/tsdb",
            f"--web.listen-address=127.0.0.1:{self.prometheus}", "--enable-feature=exemplar-storage",
        )
        until("the server answers", lambda: get(f"{self.url}/ready"))
        # A follower has the metrics of its link from its first client on.
        for port in web:
            until("each node serves", lambda: get(f"http://127.0.0.1:{port}/helios.js"))
        until("Prometheus reads all of them", lambda: len(self.query("up == 1")) == len(metrics) + 1)

    def start(self, *command, **variables):
        log = open(self.data / f"{len(self.processes)}.log", "w")
        environment = {**os.environ, **variables}
        self.processes.append(subprocess.Popen(list(map(str, command)), stdout=log, stderr=log, env=environment))
        log.close()

    def stop(self):
        for process in self.processes:
            process.terminate()
        for process in self.processes:
            process.wait(timeout=30)
        shutil.rmtree(self.data, ignore_errors=True)

    def ask(self, path, **parameters):
        query = urllib.parse.urlencode(parameters)
        return json.loads(get(f"http://127.0.0.1:{self.prometheus}/api/v1/{path}?{query}"))["data"]

    def query(self, expression):
        return self.ask("query", query=expression)["result"]


async def work(stack, rounds):
    """Does a bit of everything that the dashboards show."""
    cable = await Proxy().start(int(stack.url.rpartition(":")[2]))
    async with Starling(stack.url.replace("http", "ws") + "/ws") as client, Starling(cable.url) as reader:
        credentials = {"username": "ann", "password": "correct horse"}
        await client.request("auth:register", credentials)
        await client.login(**credentials)
        await reader.request("topic:subscribe", {"topic": "demo:load"})
        universe = (await client.request("universe:create", {"state": {"n": 0}}))["universes"][0]["id"]
        commit = None
        for number in range(rounds):
            await client.request("kv:set", {"key": "load", "value": number})
            await client.request("kv:get", {"key": "load"})
            await client.request("topic:publish", {"topic": "demo:load", "data": number})
            await client.request("universe:update", {"universe": universe, "updates": {"n": number}})
            before, commit = commit, (await client.request("universe:commit", {"universe": universe}))["commitId"]
            if before:
                await client.request("universe:diff", {"from": before, "to": commit})
            for outcome in ["jobs:ack", "jobs:nack"]:
                await client.request("jobs:enqueue", {"type": "load", "maxAttempts": 1})
                leased = (await client.request("jobs:lease", {"worker": "w"}))["jobs"][0]
                await client.request(outcome, {"id": leased["id"], "leaseToken": leased["leaseToken"]})
            try:
                await client.request("demo:fail", {"code": "METHOD_ERROR"})
            except HeliosError:
                pass
            await asyncio.to_thread(get, f"{stack.proxy}/health")
            # It resumes its session.
            cable.cut()
            await asyncio.sleep(0.5)


class Rules(unittest.TestCase):
    def test_dashboards_are_as_grafana_expects(self):
        for path in DEPLOY.glob("*.dashboard.json"):
            with self.subTest(path.name):
                self.assertEqual(list(problems(json.loads(path.read_text()))), [])

    def promtool(self, *arguments):
        done = subprocess.run(["promtool", *arguments], capture_output=True, text=True, cwd=DEPLOY)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_rules_are_valid_and_each_alert_has_a_case(self):
        self.promtool("check", "config", "prometheus.yml")
        cases = pathlib.Path(__file__).with_name("alerts.test.yml")
        self.promtool("test", "rules", str(cases))
        alerts = re.findall(r"- alert: (\w+)", (DEPLOY / RULES[1]).read_text())
        tested = re.findall(r'alertname="(\w+)"', cases.read_text())
        self.assertEqual(alerts, tested)


class Live(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.stack = Stack()
        cls.addClassCleanup(cls.stack.stop)
        asyncio.run(work(cls.stack, 12))

    def test_every_panel_and_rule_shows_something(self):
        recorded = re.findall(r"- record: (\S+)", (DEPLOY / RULES[0]).read_text())
        wanted = [*expressions(), *((name, name) for name in recorded)]
        for name, expression in wanted:
            # Ratios are there once they have been recorded twice.
            until(f"{name} shows something: {expression}", lambda: self.stack.query(expression))

    def test_a_bucket_of_requests_leads_to_a_trace(self):
        now = time.time()
        bucket = 'helios_request_duration_seconds_bucket{endpoint="kv:set"}'
        found = self.stack.ask("query_exemplars", query=bucket, start=now - 600, end=now)
        trace = found[0]["exemplars"][0]["labels"]["trace_id"]
        # Spans are exported once a second, so Prometheus may know of one first.
        until(f"the trace {trace} is exported", lambda: trace in (self.stack.data / "traces.jsonl").read_text())

    def test_alerts_name_metrics_that_exist(self):
        text = (DEPLOY / RULES[1]).read_text()
        names = set(re.findall(r"\b(?:helios|atlas|worker|proxy|raft)_\w+", re.sub(r"\{\{.*?\}\}", "", text)))
        names -= {"proxy_status"}
        missing = [name for name in sorted(names) if not self.stack.query(f"count({name})")]
        self.assertEqual(missing, [])

    def test_a_scrape_is_quick_and_small(self):
        url = f"{self.stack.url}/metrics"
        self.assertLess(min(timeit.repeat(lambda: get(url), number=1, repeat=5)), 1)
        self.assertLess(len(get(url)), 500_000)


if __name__ == "__main__":
    unittest.main()
