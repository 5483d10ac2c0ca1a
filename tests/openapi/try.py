"""Starts servers with accounts, and lets schemathesis try every route as administrator, as user and as nobody: no server error, no
status and no shape that is not described. HELIOS_EXAMPLES says how many examples of each route are made up; the seed is printed."""

import concurrent.futures
import json
import os
import pathlib
import random
import re
import signal
import subprocess
import sys
import tempfile
import time
import urllib.request

import openapi_spec_validator

ROOT = pathlib.Path(__file__).resolve().parents[2]
BINARY = os.environ.get("HELIOS_BIN", str(ROOT / "target" / "debug" / "helios"))

# Cheap hashes and no limits, so that many requests are answered by their methods.
OPTIONS = {
    "RUST_BACKTRACE": "1",
    "HELIOS__TELEMETRY__LOG_LEVEL": "debug",
    "HELIOS__AUTH__BCRYPT_COST": "4",
    "HELIOS__AUTH__ATTEMPTS": "0",
    "HELIOS__LIMITS__ENABLED": "false",
    "HELIOS__RESEARCH__BUDGET": "2ms",
    "HELIOS__RESEARCH__BUDGET_MAX": "5ms",
    "HELIOS_ADMIN_USER": "root",
    "HELIOS_ADMIN_PASSWORD": "root password",
}

CHECKS = [
    "not_a_server_error",
    "status_code_conformance",
    "content_type_conformance",
    "response_schema_conformance",
    "response_headers_conformance",
]

# What would log the caller out, and what takes its time on purpose.
LEFT_OUT = "system:profile|auth.logout|auth:logout|auth/password|auth:changePassword|universe:benchmark|jobs/lease|jobs:lease|admin/cluster|cluster:"

# The paths that do not belong to a part.
OUTSIDE = {"RPC": "^(?!.*/rpc/)", "REST": "/rpc/"}

# The longest first. Others have the same methods, which are tried once for all of them.
RUNS = [("administrator", "RPC"), ("administrator", "REST"), ("user", "REST"), ("nobody", "REST")]

# What no line of the log may have.
SECRET = re.compile(r"root password|correct horse|\$2[aby]\$\d\d\$[./\w]{50}|hk_\w{32}_[\w-]{43}|eyJ[\w-]+\.[\w-]+\.[\w-]{43}")


def start(directory):
    command = [BINARY, "serve", "--listen", "127.0.0.1:0", "--data-dir", os.path.join(directory, "data")]
    # Files, which are never full: whoever writes to a pipe that nobody reads waits.
    with open(os.path.join(directory, "logs"), "w") as logs, open(os.path.join(directory, "says"), "w") as says:
        options = {**OPTIONS, "HELIOS__BACKUP__TO": os.path.join(directory, "backups")}
        server = subprocess.Popen(command, stdout=logs, stderr=says, env={**os.environ, **options})
    while server.poll() is None:
        found = re.search(r"WebSocket\s+ws://(\S+)/ws", pathlib.Path(directory, "says").read_text())
        if found:
            return server, f"http://{found.group(1)}"
        time.sleep(0.05)
    raise RuntimeError(f"the server ended with {server.returncode}")


def post(url, body, token=None):
    headers = {"content-type": "application/json"}
    if token:
        headers["authorization"] = f"Bearer {token}"
    request = urllib.request.Request(url, json.dumps(body).encode(), headers)
    with urllib.request.urlopen(request, timeout=20) as answer:
        return json.load(answer)


def tried(schemathesis, url, directory, seed, credentials, left_out):
    """Tries every route as somebody. Returns whether all was well, and the report."""
    command = [schemathesis, "run", f"{url}/api/v1/openapi.json"]
    for name, value in credentials.items():
        command += ["-H", f"{name}: {value}"]
    command += ["--checks", ",".join(CHECKS), "--exclude-path-regex", left_out]
    command += ["-n", os.environ.get("HELIOS_EXAMPLES", "10"), "--seed", seed]
    command += ["--phases", "coverage,fuzzing", "--generation-database", "none", "--no-color"]
    ran = subprocess.run(command, cwd=directory, capture_output=True, text=True, timeout=1_200)
    lines = ran.stdout.splitlines()
    summary = next((at for at, line in enumerate(lines) if " SUMMARY " in line), 0)
    return ran.returncode == 0, "\n".join(lines[summary:] if ran.returncode == 0 else [*lines, ran.stderr])


def try_as(who, part, schemathesis, seed):
    """Starts a server and tries a part of its routes as somebody. Returns what was wrong, and the report."""
    with tempfile.TemporaryDirectory(prefix="helios-openapi-") as directory:
        server, url = start(directory)
        try:
            # All servers have the same description.
            if (who, part) == RUNS[0]:
                with urllib.request.urlopen(f"{url}/api/v1/openapi.json", timeout=20) as answer:
                    openapi_spec_validator.validate(json.load(answer))
            credentials = {}
            if who == "administrator":
                token = post(f"{url}/api/v1/auth/login", {"username": "root", "password": "root password"})["token"]
                key = post(f"{url}/api/v1/auth/keys", {"name": "try", "scopes": ["*"]}, token)["key"]
                credentials = {"Authorization": f"Bearer {token}", "X-API-Key": key}
            elif who == "user":
                login = {"username": "ann", "password": "correct horse"}
                post(f"{url}/api/v1/auth/register", login)
                credentials = {"Authorization": f"Bearer {post(f'{url}/api/v1/auth/login', login)['token']}"}
            fine, report = tried(schemathesis, url, directory, seed, credentials, f"{LEFT_OUT}|{OUTSIDE[part]}")
            alive = server.poll() is None
        finally:
            server.send_signal(signal.SIGTERM)
            ended = server.wait(timeout=30)
        with open(os.path.join(directory, "logs")) as logs:
            secrets = [line for line in logs if SECRET.search(line)]
        says = pathlib.Path(directory, "says").read_text()
    panic = says.find("panicked")
    wrong = [
        None if fine else "schemathesis found something",
        None if alive and not ended else f"the server ended with {ended}",
        f"secrets in its log: {secrets}" if secrets else None,
        f"it panicked:\n{says[panic:][:4_000]}" if panic >= 0 else None,
    ]
    return [f"{who}: {one}" for one in wrong if one], f"{part} as {who}:\n{report}"


def main():
    schemathesis = os.path.abspath(sys.argv[1])
    seed = os.environ.get("HELIOS_OPENAPI_SEED") or os.environ.get("HELIOS_SEED") or str(random.randrange(1 << 32))
    # Each with a server of its own, so that they do not wait for each other.
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        results = list(pool.map(lambda run: try_as(*run, schemathesis, seed), RUNS))
    for _, report in results:
        print(report)
    if wrong := [one for found, _ in results for one in found]:
        sys.exit("\n".join([*wrong, f"HELIOS_SEED={seed} again"]))


main()
