"""Backups in a bucket, encrypted, and back."""

import os
import pathlib
import subprocess
import tempfile
import unittest

import boto3
from moto.server import ThreadedMotoServer
from server import Server

ROOT = pathlib.Path(__file__).resolve().parents[2]
BINARY = os.environ.get("HELIOS_BIN", str(ROOT / "target" / "debug" / "helios"))


class Bucket(unittest.TestCase):
    def setUp(self):
        server = ThreadedMotoServer(port=0, verbose=False)
        server.start()
        self.addCleanup(server.stop)
        host, port = server.get_host_and_port()
        self.environment = {
            "AWS_ENDPOINT_URL": f"http://{host}:{port}".replace("0.0.0.0", "127.0.0.1"),
            "AWS_REGION": "us-east-1",
            "AWS_ACCESS_KEY_ID": "id",
            "AWS_SECRET_ACCESS_KEY": "secret",
            "HELIOS__BACKUP__KEY": "a long secret of mine",
        }
        self.bucket = boto3.resource(
            "s3", endpoint_url=self.environment["AWS_ENDPOINT_URL"], region_name="us-east-1",
            aws_access_key_id="id", aws_secret_access_key="secret",
        ).create_bucket(Bucket="backups")

    def helios(self, *arguments, fails=False):
        command = [BINARY, *map(str, arguments)]
        done = subprocess.run(command, capture_output=True, text=True, env=self.environment)
        self.assertEqual(done.returncode != 0, fails, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def test_a_store_goes_there_and_comes_back(self):
        with tempfile.TemporaryDirectory() as directory:
            home = pathlib.Path(directory)
            store = Server(directory=home / "data")
            store.raw(b"SET greeting hello\r\n")
            place = "s3://backups/of/mine"
            name = self.helios("backup", "create", "--data-dir", home / "data", place).split()[-1]
            self.assertEqual(self.helios("backup", "list", place).split(), [name])
            self.assertTrue(all(b"hello" not in each.get()["Body"].read() for each in self.bucket.objects.all()))
            self.assertIn("intact", self.helios("backup", "verify", name))
            self.helios("backup", "restore", name, "--data-dir", home / "back")
            store.stop()
            store = Server(directory=home / "back")
            self.assertIn(b"hello", store.raw(b"GET greeting\r\n"))
            store.stop()
            self.bucket.Object(f"of/mine/{name.rpartition('/')[2]}/manifest.json/00000").put(Body=b"other")
            self.assertIn("cannot be decrypted", self.helios("backup", "verify", name, fails=True))
            self.assertIn("there is no backup", self.helios("backup", "verify", f"{place}/backup-x", fails=True))

    def create(self, place):
        with tempfile.TemporaryDirectory() as directory:
            data = pathlib.Path(directory) / "data"
            Server(directory=data).stop()
            return self.helios("backup", "create", "--data-dir", data, place).removeprefix("created: ").strip()

    def test_a_prefix_may_need_encoding(self):
        place = "s3://backups/env=prod/a b+c&d%e ü"
        name = self.create(place)
        self.assertEqual(self.helios("backup", "list", place).strip(), name)
        self.assertIn("intact", self.helios("backup", "verify", name))

    def test_an_intact_backup_is_not_called_damaged(self):
        encrypted = self.create("s3://backups")
        self.bucket.Object(f"{encrypted.rpartition('/')[2]}/").put(Body=b"")
        self.assertIn("intact", self.helios("backup", "verify", encrypted))
        key = self.environment.pop("HELIOS__BACKUP__KEY")
        self.assertIn("is encrypted: set", self.helios("backup", "verify", encrypted, fails=True))
        plain = self.create("s3://backups")
        self.environment["HELIOS__BACKUP__KEY"] = key
        self.assertIn("is not encrypted", self.helios("backup", "verify", plain, fails=True))


if __name__ == "__main__":
    unittest.main()
