"""The image and the Debian package run in a directory of their own (chroot), as their users would run them."""

import contextlib
import json
import os
import pathlib
import re
import shlex
import shutil
import socket
import subprocess
import tempfile
import time
import unittest

import kubernetes_validate
import yaml

ROOT = pathlib.Path(__file__).resolve().parents[2]
DEPLOY = ROOT / "deploy"
BINARY = os.environ.get("HELIOS_BIN", str(ROOT / "target" / "debug" / "helios"))


def run(*command, **options):
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, **options)
    assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
    return done.stdout


def free_port():
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


@contextlib.contextmanager
def serving(directory, user, command, environment):
    """Runs a server inside a directory, as a user. Gives a function that runs other commands there."""
    environment = {**environment, "HELIOS__GATEWAY__LISTEN": f"127.0.0.1:{free_port()}"}
    environment["HELIOS_URL"] = f"http://{environment['HELIOS__GATEWAY__LISTEN']}"

    def inside(*command):
        return ["/usr/sbin/chroot", f"--userspec={user}", str(directory), *command]

    server = subprocess.Popen(inside(*command), env=environment, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
    try:
        yield lambda *command: run(*inside(*command), env=environment)
    finally:
        server.terminate()
        errors = server.stderr.read().decode()
        server.stderr.close()
        assert server.wait(timeout=30) == 0, errors


def until_healthy(command):
    end = time.monotonic() + 30
    while True:
        try:
            return command()
        except AssertionError:
            if time.monotonic() > end:
                raise
            time.sleep(0.1)


class Image(unittest.TestCase):
    def test_it_runs_without_a_shell_as_a_user_of_its_own(self):
        dockerfile = (DEPLOY / "docker" / "Dockerfile").read_text()

        def told(instruction):
            return re.findall(rf"^{instruction} (.*)", dockerfile, re.M)[-1]

        environment = dict(pair.split("=") for pair in told("ENV").split())
        self.assertEqual(environment["HELIOS__GATEWAY__LISTEN"], "0.0.0.0:8080")
        command = json.loads(told("ENTRYPOINT")) + json.loads(told("CMD"))
        health = json.loads(re.search(r"HEALTHCHECK.* CMD (.*)", dockerfile)[1])
        self.assertIn("--interval=30s --timeout=3s --start-period=5s --retries=3", told("HEALTHCHECK"))
        with tempfile.TemporaryDirectory() as directory:
            run(DEPLOY / "docker" / "assemble.sh", BINARY, directory)
            programs = [path.name for path in pathlib.Path(directory).rglob("*") if path.parent.name == "bin"]
            self.assertEqual(programs, ["helios"])
            with serving(directory, told("USER"), command, environment) as inside:
                until_healthy(lambda: inside(*health))
            self.assertTrue((pathlib.Path(directory) / "data" / "manifest.json").exists())


class DebianPackage(unittest.TestCase):
    def test_it_is_installed_serves_and_is_removed_without_its_data(self):
        base = ROOT / "target" / "debian-bookworm"
        # Only what the package depends on.
        if not (base / "var/lib/dpkg/info/procps.list").exists():
            shutil.rmtree(base, ignore_errors=True)
            run("debootstrap", "--variant=minbase", "--include=adduser,procps", "bookworm", base)
        with tempfile.TemporaryDirectory() as temporary:
            directory = pathlib.Path(temporary) / "root"
            run("cp", "-a", "--reflink=auto", base, directory)
            # Without its symbols, and with the quickest compression.
            run("strip", "-o", directory / "helios", BINARY)
            quickly = {**os.environ, "DPKG_DEB_COMPRESSOR_TYPE": "gzip", "DPKG_DEB_COMPRESSOR_LEVEL": "1"}
            run(DEPLOY / "debian" / "build.sh", directory / "helios", directory, env=quickly)
            package = next(directory.glob("helios_*.deb"))
            run("chroot", directory, "dpkg", "-i", f"/{package.name}")
            for file in ["share/man/man1/helios-serve.1.gz", "share/bash-completion/completions/helios"]:
                self.assertTrue((directory / "usr" / file).exists(), file)
            unit = (directory / "lib/systemd/system/helios.service").read_text()
            reload = re.search(r"^ExecReload=(\S+)", unit, re.M)[1]
            owner = subprocess.check_output(["chroot", directory, "dpkg", "-S", reload], text=True).split(":")[0]
            self.assertIn(owner, subprocess.check_output(["dpkg-deb", "-f", package, "Depends"], text=True))
            command = shlex.split(re.search(r"^ExecStart=(.*)", unit, re.M)[1])
            environment = dict([re.search(r"^Environment=(.*)", unit, re.M)[1].split("=")])
            with serving(directory, "helios:helios", command, environment) as inside:
                until_healthy(lambda: inside("/usr/bin/helios", "health"))
            run("chroot", directory, "dpkg", "--purge", "helios")
            self.assertFalse((directory / "etc/helios/helios.toml").exists())
            self.assertTrue((directory / "var/lib/helios/manifest.json").exists())


class Service(unittest.TestCase):
    def test_systemd_accepts_it(self):
        with tempfile.TemporaryDirectory() as directory:
            unit = pathlib.Path(directory) / "helios.service"
            unit.write_text((DEPLOY / "systemd" / "helios.service").read_text().replace("/usr/bin/helios", BINARY))
            run("systemd-analyze", "verify", "--man=no", unit)


class Manifests(unittest.TestCase):
    def check_config(self, environment, text=""):
        with tempfile.NamedTemporaryFile("w", suffix=".toml") as file:
            file.write(text)
            file.flush()
            run(BINARY, "check-config", "--config", file.name, env=environment)

    def test_kubernetes_accepts_them_and_the_server_their_configuration(self):
        objects = list(yaml.safe_load_all((DEPLOY / "kubernetes.yml").read_text()))
        for each in objects:
            kubernetes_validate.validate(each, "1.30", strict=True)
        kinds = {each["kind"]: each for each in objects}
        container = kinds["StatefulSet"]["spec"]["template"]["spec"]["containers"][0]
        certs = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, certs)
        run(BINARY, "cluster", "certs", "--out", certs, "--nodes", "helios-0")
        environment = {"HELIOS__CLUSTER__NODE": "helios-0"}
        for variable in container["env"]:
            value = variable.get("value", environment.get(variable["name"], "a long secret"))
            value = value.replace("/certificates", certs)
            environment[variable["name"]] = value.replace("$(HELIOS__CLUSTER__NODE)", "helios-0")
        self.check_config(environment, kinds["ConfigMap"]["data"]["helios.toml"])

    def test_the_services_of_compose_have_valid_options(self):
        services = yaml.safe_load((DEPLOY / "docker" / "compose.yml").read_text())["services"]
        for service in services.values():
            environment = service.get("environment", {})
            self.check_config({name: value for name, value in environment.items() if name.startswith("HELIOS__")})


if __name__ == "__main__":
    unittest.main()
