"""The errors of requests."""

from typing import Any

RETRYABLE = frozenset(
    "REQUEST_TIMEOUT REQUEST_LIMIT_EXCEEDED RATE_LIMIT_EXCEEDED METHOD_BUSY SERVER_DRAINING PROXY_ERROR PROXY_TIMEOUT "
    "STORE_UNAVAILABLE DISK_FULL UNIVERSE_LIMIT_EXCEEDED QUEUE_FULL STATE_SAVE_FAILED".split()
)
"""The errors of the server after which the same request may succeed later: protocol-spec/errors.json."""


class HeliosError(Exception):
    """An error with a code of the protocol, such as ``VALIDATION_ERROR``.

    Raised in a method or a job handler, it is sent to the caller. The contents of other exceptions are not.
    """

    def __init__(self, code: str, message: str, details: Any = None) -> None:
        super().__init__(f"{code}: {message}")
        self.code = code
        self.message = message
        self.details = details


class RequestError(HeliosError):
    """The server has answered a request with an error."""


class RequestTimeout(HeliosError):
    """A request was not answered in time. It may have run."""

    def __init__(self, seconds: float) -> None:
        super().__init__("REQUEST_TIMEOUT", f"no response after {seconds} s")


class ConnectionLost(HeliosError):
    """The session was lost, or the client was closed, before the response. The request may have run."""

    def __init__(self, message: str) -> None:
        super().__init__("CONNECTION_LOST", message)
