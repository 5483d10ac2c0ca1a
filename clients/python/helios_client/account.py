"""The login of a client, which outlives sessions."""

import asyncio
import secrets
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from .errors import ConnectionLost, HeliosError

if TYPE_CHECKING:
    from .client import Starling

Request = Callable[[str, Any], Awaitable[Any]]

MARGIN = 5.0
"""An access token that expires within this time, in seconds, is renewed before it is used."""

FINAL = ("UNAUTHENTICATED", "METHOD_NOT_FOUND")
"""After these errors a login is over: its token is refused, or the server has no accounts any more."""


@dataclass
class Login:
    access_token: str
    refresh_token: str | None
    expires_at: float
    renew_at: float
    user: dict[str, Any]
    idempotency_key: str | None = None

    async def refresh(self, request: Request) -> Any:
        """Exchanges the refresh token. This can be repeated if the answer is lost."""
        self.idempotency_key = self.idempotency_key or secrets.token_urlsafe()
        payload = {"refreshToken": self.refresh_token}
        try:
            return await request("auth:refresh", payload | {"idempotencyKey": self.idempotency_key})
        except HeliosError as error:
            if error.code != "VALIDATION_ERROR":
                raise
        # Servers up to 0.2.0 refuse the key.
        return await request("auth:refresh", payload)


class Account:
    """Keeps the tokens valid, and authenticates each new session before anything else is sent."""

    def __init__(self, client: "Starling") -> None:
        self._client = client
        self._login: Login | None = None
        self._renewing: asyncio.Task[None] | None = None
        self._logouts = 0
        self.unrevoked: str | None = None
        """The token of a logout that has not succeeded: a retry needs it."""
        self.logging_out = asyncio.Lock()

    @property
    def user(self) -> dict[str, Any] | None:
        """Who is logged in: ``userId`` and ``username``."""
        return self._login.user if self._login else None

    @property
    def access_token(self) -> str | None:
        """For HTTP: ``Authorization: Bearer …``."""
        return self._login.access_token if self._login else None

    def accept(self, answer: dict[str, Any]) -> None:
        now, seconds = time.monotonic(), answer["expiresIn"]
        user = {name: answer[name] for name in ("userId", "username", "roles") if name in answer}
        tokens, self.unrevoked = (answer["accessToken"], answer.get("refreshToken")), None
        self._login = Login(*tokens, now + seconds, now + seconds * 0.8, user or (self.user or {}))

    def accept_unless_logged_out(self) -> Callable[[dict[str, Any]], None]:
        """Returns the handler for the answer to a login that begins now."""
        logouts = self._logouts
        return lambda answer: self.accept(answer) if logouts == self._logouts else None

    def log_out(self) -> None:
        """Forgets the login, and those whose answers are still to come."""
        self._logouts += 1
        if self._login:
            self.unrevoked = self._login.refresh_token or self._login.access_token
        self.forget()

    def forget(self) -> None:
        self._login = None

    def credentials(self) -> dict[str, str]:
        """Sent when a session is resumed: only its owner can have it."""
        login = self._login
        return {"accessToken": login.access_token} if login and login.expires_at > time.monotonic() else {}

    async def renew_expired(self, request: Request) -> None:
        """Renews the tokens before a resume if the access token has expired, because it would prove nothing.

        ``request`` calls a method outside the session. Raises if that fails for the moment.
        """
        login = self._login
        if login is None or login.refresh_token is None or login.expires_at - MARGIN > time.monotonic():
            return
        if self._renewing is not None:
            # Its answer waits in the session, which cannot be resumed without it.
            self._renewing.cancel()
        try:
            answer = await login.refresh(request)
        except HeliosError as error:
            if error.code not in FINAL:
                raise
            if self._login is login:
                self.forget()
        else:
            if self._login is login:
                self.accept(answer)

    async def authenticate(self) -> bool:
        """Authenticates a new session. If that is refused, the client is not logged in any more.

        Returns False after a temporary failure.
        """
        login = self._login
        if login is None:
            return True
        if login.expires_at - MARGIN > time.monotonic() or login.refresh_token is None:
            try:
                await self._client.send_now("auth:authenticate", {"accessToken": login.access_token})
                return True
            except HeliosError as error:
                if error.code != "UNAUTHENTICATED" or login.refresh_token is None:
                    self._refused(error)
                    return self._login is None
        await self._renew()
        return self._login is not login

    async def _renew(self) -> None:
        # Not cancelled with the connection: the answer arrives with the resumed session.
        if self._renewing is None or self._renewing.done():
            self._renewing = self._client.spawn(self._request_tokens())
        await asyncio.shield(self._renewing)

    async def _request_tokens(self) -> None:
        login = self._login
        if login is None or login.refresh_token is None:
            return
        try:
            answer = await login.refresh(self._client.send_now)
        except HeliosError as error:
            if self._login is login:
                self._refused(error)
            return
        # The login may have changed since.
        if self._login is login:
            self.accept(answer)

    def _refused(self, error: HeliosError) -> None:
        if error.code in FINAL:
            self.forget()
        elif not isinstance(error, ConnectionLost):
            # A temporary failure: the next renewal comes soon.
            if self._login:
                self._login.renew_at = time.monotonic() + 1

    async def keep(self) -> None:
        """Renews the tokens as long as there is a connection."""
        while True:
            wait = self._login.renew_at - time.monotonic() if self._login else 1.0
            await asyncio.sleep(max(0.05, wait))
            if self._login and self._login.renew_at <= time.monotonic():
                await self._renew()
