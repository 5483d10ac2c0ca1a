"""The research workspace: the client over HTTP, files that other programs open, and signed webhooks."""

import asyncio
import io
import json
import os
import shutil
import subprocess
import tempfile
import unittest
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from threading import Thread

import httpx
import openpyxl
import websockets
from standardwebhooks.webhooks import Webhook

from helios_client import HeliosClient, HeliosClientSync, RequestError, Starling

from .support import BINARY, Server, until


def bars(page: bytes) -> list[int]:
    """The lengths of the blue bars on a page, from top to bottom. The page is a picture as ``pdftoppm`` writes it."""
    _, size, _, pixels = page.split(b"\n", 3)
    width = int(size.split()[0])
    found: list[list[int]] = [[]]
    for row in range(0, len(pixels), width * 3):
        reds, blues = pixels[row : row + width * 3 : 3], pixels[row + 2 : row + width * 3 : 3]
        length = sum(blue > red + 60 for red, blue in zip(reds, blues, strict=True))
        if length < 5:
            found.append([])
        else:
            found[-1].append(length)
    # The lines of tables are blue too, but thin.
    return [max(lengths) for lengths in found if len(lengths) > 4]


class ResearchTest(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        self.server = await Server(HELIOS__RESEARCH__WEBHOOK_NETWORKS='["127.0.0.0/8"]', HELIOS__RESEARCH__BUDGET="5ms").start()
        self.addAsyncCleanup(self.server.remove)
        self.url = f"http://127.0.0.1:{self.server.port}"

    async def test_hypotheses_and_the_leaderboard(self) -> None:
        async with HeliosClient(base_url=self.url) as client:
            stated = await client.validate_hypothesis("Caches always help", "ml", depth=4)
            self.assertTrue(stated["validation_result"]["refuted"])
            board = await client.get_leaderboard("optimization")
            self.assertEqual(board["domain"], "optimization")
            with self.assertRaises(RequestError) as refusal:
                await client.get_leaderboard("alchemy")
            self.assertEqual(refusal.exception.code, "NOT_FOUND")

    async def test_the_error_page_of_a_proxy_is_a_request_error(self) -> None:
        class BadGateway(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                self.send_error(502)

        proxy = self.enterContext(HTTPServer(("127.0.0.1", 0), BadGateway))
        Thread(target=proxy.handle_request, daemon=True).start()
        with self.assertRaises(RequestError) as raised:
            HeliosClientSync(base_url=f"http://127.0.0.1:{proxy.server_port}").get_leaderboard()
        self.assertEqual(raised.exception.code, "HTTP_502")

    async def test_files_open_in_other_programs(self) -> None:
        client = HeliosClientSync(base_url=self.url)
        export = lambda *arguments, **options: asyncio.to_thread(client.export_results, *arguments, **options)
        csv = (await export("csv")).decode()
        self.assertTrue(csv.startswith("name,domain,type,quality,speedup,tests\r\n"))
        book = openpyxl.load_workbook(io.BytesIO(await export("xlsx", "report")))
        self.assertEqual(book.sheetnames, ["Leaderboard", "Statistics", "Algorithms"])
        rows = list(book["Algorithms"].values)
        self.assertEqual(rows[0], ("name", "domain", "type", "quality", "speedup", "tests"))
        self.assertTrue(any(isinstance(row[3], (int, float)) for row in rows[1:]), "numbers are numbers")
        pdf = await export("pdf", "report", options={"include_charts": True})
        if shutil.which("pdftotext") is None:
            self.skipTest("pdftotext is not installed")
        text = subprocess.run(["pdftotext", "-layout", "-", "-"], input=pdf, capture_output=True, check=True).stdout.decode()
        self.assertIn("Research report: All domains", text)
        self.assertRegex(text, r"Grover.s Algorithm")
        pages = text.rstrip("\f").split("\f")
        self.assertGreater(len(pages), 1)
        for number, page in enumerate(pages, 1):
            self.assertIn(f"{number} of {len(pages)}", page)
        self.assertIn(rows[-1][0].split()[0], pages[-1], "the last row is on the last page")

    async def test_the_charts_of_a_pdf_have_the_lengths_of_their_values(self) -> None:
        if shutil.which("pdftoppm") is None:
            self.skipTest("pdftoppm is not installed")
        client = HeliosClientSync(base_url=self.url)
        await asyncio.to_thread(client.call, "POST", "/benchmarks/graph")
        page = b""

        async def is_drawn() -> bool:
            nonlocal page
            wanted = {"filters": {"domain": "graph"}, "options": {"include_charts": True}}
            pdf = await asyncio.to_thread(client.export_results, "pdf", "report", **wanted)
            draw = ["pdftoppm", "-r", "72", "-f", "1", "-l", "1"]
            page = subprocess.run(draw, input=pdf, capture_output=True, check=True).stdout
            return len(bars(page)) == 9

        await until("all nine algorithms are measured", is_drawn)
        board = await asyncio.to_thread(client.get_leaderboard, "graph")
        quality = [entry["quality"] for entry in board["entries"] if entry["rank"]]
        lengths = bars(page)
        for length, value in zip(lengths, quality, strict=True):
            self.assertAlmostEqual(length / lengths[0], value / quality[0], delta=0.02)

    async def test_the_spreadsheet_opens_in_libreoffice(self) -> None:
        if shutil.which("soffice") is None:
            self.skipTest("LibreOffice is not installed")
        client = HeliosClientSync(base_url=self.url)
        book = await asyncio.to_thread(client.export_results, "xlsx", "report")
        with tempfile.TemporaryDirectory() as directory:
            folder = Path(directory)
            (folder / "report.xlsx").write_bytes(book)
            # With commas, in UTF-8, each sheet as a file of its own.
            each_sheet = "csv:Text - txt - csv (StarCalc):44,34,76,1,,0,false,true,false,false,false,-1"
            profile = f"-env:UserInstallation=file://{folder}/profile"
            convert = ["soffice", profile, "--headless", "--convert-to", each_sheet, "--outdir", directory, f"{folder}/report.xlsx"]
            subprocess.run(convert, capture_output=True, check=True, timeout=120)
            sheets = {sheet.stem: sheet.read_text().splitlines() for sheet in folder.glob("*.csv")}
        self.assertEqual(sorted(sheets), ["report-Algorithms", "report-Leaderboard", "report-Statistics"])
        self.assertEqual(sheets["report-Algorithms"][0], "name,domain,type,quality,speedup,tests")
        self.assertGreater(len(sheets["report-Algorithms"]), 20)

    async def test_webhooks_are_signed_as_the_standard_says(self) -> None:
        calls: list[tuple[dict[str, str], bytes]] = []

        class Receiver(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                calls.append((dict(self.headers), self.rfile.read(int(self.headers["content-length"]))))
                self.send_response(204)
                self.end_headers()

            def log_message(self, *_: object) -> None:
                pass

        receiver = HTTPServer(("127.0.0.1", 0), Receiver)
        Thread(target=receiver.serve_forever, daemon=True).start()
        self.addCleanup(receiver.server_close)
        self.addCleanup(receiver.shutdown)
        async with HeliosClient(base_url=self.url) as client:
            hook = await client.call("POST", "/webhooks", {"url": f"http://127.0.0.1:{receiver.server_port}/"})
            await client.call("POST", f"/webhooks/{hook['id']}/test")
        await until("the webhook is called", lambda: bool(calls))
        headers, body = calls[0]
        event = Webhook(hook["secret"]).verify(body, {name.lower(): value for name, value in headers.items()})
        self.assertEqual(event["type"], "webhook.test")


class ExistingClientTest(unittest.IsolatedAsyncioTestCase):
    """Requests as clients of earlier servers send them, with a key of an account."""

    async def asyncSetUp(self) -> None:
        # Without the rate limit, which polling reaches on a fast machine.
        self.server = await Server(
            "serve", HELIOS_ADMIN_USER="root", HELIOS_ADMIN_PASSWORD="root password", HELIOS__LIMITS__POLICIES__API__CAPACITY="0",
        ).start()
        self.addAsyncCleanup(self.server.remove)
        self.api = f"http://127.0.0.1:{self.server.port}/api/v1"
        async with Starling(self.server.url) as root:
            await root.login("root", "root password")
            self.key = (await root.request("auth:createKey", {"name": "existing client", "scopes": ["research:*"]}))["key"]

    async def test_a_client_with_the_key_as_bearer(self) -> None:
        async with httpx.AsyncClient(headers={"Authorization": f"Bearer {self.key}"}) as client:
            claim = {"hypothesis": "A warm start makes it converge sooner", "domain": "quantum"}
            examined = (await client.post(f"{self.api}/hypotheses/validate", json=claim)).json()
            self.assertEqual((examined["status"], examined["meta"]["version"]), ("success", "1.0"))
            self.assertIn("overall_score", examined["data"]["validation_result"])
            board = (await client.get(f"{self.api}/leaderboard", params={"domain": "quantum"})).json()
            self.assertEqual(board["data"]["domain"], "quantum")
            table = (await client.post(f"{self.api}/export/algorithms", json={"format": "csv"})).content
            self.assertTrue(table.startswith(b"name,domain,type,quality,speedup,tests"))
            wanted = {
                "format": "pdf", "include": ["algorithms", "leaderboard", "statistics", "metadata"],
                "filters": {"domain": "quantum", "type": "novel"},
                "options": {"sort_by": "quality", "sort_order": "desc", "include_charts": True},
            }
            report = await client.post(f"{self.api}/export/report", json=wanted)
            self.assertEqual((report.status_code, report.content[:5]), (200, b"%PDF-"))
            refused = (await client.post(f"{self.api}/hypotheses/validate", json={"hypothesis": "", "domain": "ml"})).json()
            self.assertEqual((refused["error"]["code"], refused["error"]["details"][0]["field"]), ("VALIDATION_ERROR", "hypothesis"))

    async def test_curl_with_the_key_in_the_url(self) -> None:
        if shutil.which("curl") is None:
            self.skipTest("curl is not installed")
        for resource in ("algorithms", "domains", "domains/quantum", "leaderboard/quantum"):
            answer = subprocess.run(["curl", "-sf", f"{self.api}/{resource}?api_key={self.key}"], capture_output=True, check=True)
            self.assertEqual(json.loads(answer.stdout)["status"], "success")

    async def test_a_page_follows_the_stream(self) -> None:
        url = f"ws://127.0.0.1:{self.server.port}/stream?token={self.key}"
        async with websockets.connect(url) as socket, httpx.AsyncClient(headers={"x-api-key": self.key}) as client:
            await socket.send(json.dumps({"action": "subscribe", "channels": ["leaderboard", "hypotheses"]}))
            while json.loads(await socket.recv())["type"] != "leaderboard_update":
                pass
            claim = {"hypothesis": "Somebody follows this", "domain": "ml"}
            await client.post(f"{self.api}/hypotheses/validate", json=claim)
            generated, examined = json.loads(await socket.recv()), json.loads(await socket.recv())
        self.assertEqual((generated["type"], generated["hypothesis"]["text"]), ("hypothesis_generated", claim["hypothesis"]))
        self.assertEqual(examined["type"], "validation_complete")
        self.assertIn("overall_score", examined["result"])

    async def test_published_instances_are_solved(self) -> None:
        folder = Path(os.environ.get("QAPLIB", "none"))
        if not folder.exists():
            self.skipTest("the instances of QAPLIB come from Debian's r-cran-qap")
        for name in ("nug12", "chr12a", "tai12a"):
            best = int((folder / f"{name}.sln").read_text().split()[1])
            run = [BINARY, "research", "run", "memetic", f"{folder}/{name}.dat", "--problem", "qap", "--runs", "3", "--json"]
            options = {"HELIOS_URL": self.server.url, "HELIOS_KEY": self.key}
            done = await asyncio.to_thread(subprocess.run, run, capture_output=True, env=os.environ | options)
            self.assertEqual(done.returncode, 0, done.stderr.decode())
            objectives: list[float] = []

            async def has_ended() -> bool:
                async with httpx.AsyncClient(headers={"x-api-key": self.key}) as client:
                    runs = (await client.get(f"{self.api}/runs?algorithm=memetic")).json()["data"]
                objectives[:] = [run["objective"] for run in runs if name in run["instance"]]
                return len(objectives) == 3

            await until("three runs have ended", has_ended)
            self.assertEqual(min(objectives), best, f"{name}: {objectives}")


if __name__ == "__main__":
    unittest.main()
