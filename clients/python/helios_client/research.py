"""The research workspace over HTTP: examined hypotheses, the leaderboard, exports."""

import asyncio
import json
import urllib.error
import urllib.parse
import urllib.request
from typing import Any, Self

from .errors import RequestError


def _error_of(body: bytes) -> dict[str, Any]:
    """The error in a response. That of a proxy may have any other body."""
    try:
        return dict(json.loads(body)["error"])
    except (ValueError, KeyError, TypeError):
        return {}


class HeliosClientSync:
    """Calls the REST API and waits for each answer. Needs no packages."""

    def __init__(self, api_key: str = "", base_url: str = "http://127.0.0.1:8080", timeout: float = 30.0) -> None:
        self.api_key = api_key
        self.base_url = base_url.rstrip("/")
        self.timeout = timeout

    def request(self, method: str, path: str, body: Any = None, **query: Any) -> bytes:
        """Sends a request below ``/api/v1`` and returns the body of the answer. Raises :class:`RequestError`."""
        given = {name: value for name, value in query.items() if value is not None}
        url = f"{self.base_url}/api/v1{path}" + (f"?{urllib.parse.urlencode(given)}" if given else "")
        headers = {"content-type": "application/json"} | ({"x-api-key": self.api_key} if self.api_key else {})
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(url, data, headers, method=method)
        try:
            with urllib.request.urlopen(request, timeout=self.timeout) as answer:
                return answer.read()
        except urllib.error.HTTPError as refusal:
            with refusal:
                error = _error_of(refusal.read())
            raise RequestError(
                error.get("code", f"HTTP_{refusal.code}"), error.get("message", refusal.reason), error.get("details")
            ) from None

    def call(self, method: str, path: str, body: Any = None, **query: Any) -> Any:
        """Like :meth:`request`, and returns the data of the answer."""
        return json.loads(self.request(method, path, body, **query))["data"]

    def validate_hypothesis(self, hypothesis: str, domain: str, **options: Any) -> dict[str, Any]:
        """States a hypothesis and tries to refute it. Its ``validation_result`` has the findings."""
        return self.call("POST", "/hypotheses/validate", {"hypothesis": hypothesis, "domain": domain} | options)

    def get_leaderboard(self, domain: str | None = None, **query: Any) -> dict[str, Any]:
        """Returns the leaderboard: measured algorithms, the best one first, then sample rows (``measured`` is false)."""
        return self.call("GET", "/leaderboard", domain=domain, **query)

    def export_results(self, format: str = "csv", kind: str = "algorithms", **body: Any) -> bytes:
        """Exports algorithms, the leaderboard, a report or hypotheses: csv, json, xlsx, pdf, html, markdown or txt."""
        return self.request("POST", f"/export/{kind}", {"format": format} | body)


class HeliosClient:
    """The same for asyncio: ``async with HeliosClient(api_key="hk_…") as client``."""

    def __init__(self, api_key: str = "", base_url: str = "http://127.0.0.1:8080", timeout: float = 30.0) -> None:
        self.sync = HeliosClientSync(api_key, base_url, timeout)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        pass

    async def call(self, method: str, path: str, body: Any = None, **query: Any) -> Any:
        return await asyncio.to_thread(self.sync.call, method, path, body, **query)

    async def validate_hypothesis(self, hypothesis: str, domain: str, **options: Any) -> dict[str, Any]:
        return await asyncio.to_thread(self.sync.validate_hypothesis, hypothesis, domain, **options)

    async def get_leaderboard(self, domain: str | None = None, **query: Any) -> dict[str, Any]:
        return await asyncio.to_thread(self.sync.get_leaderboard, domain, **query)

    async def export_results(self, format: str = "csv", kind: str = "algorithms", **body: Any) -> bytes:
        return await asyncio.to_thread(self.sync.export_results, format, kind, **body)
