"""Runs the handlers of an application."""

import asyncio
import inspect
from collections.abc import Callable
from typing import Any


async def run_handler(handler: Callable[..., Any], *arguments: Any) -> Any:
    """Calls a function or a coroutine. If something that it awaits is cancelled, it has failed like with any other error."""
    try:
        result = handler(*arguments)
        return await result if inspect.isawaitable(result) else result
    except asyncio.CancelledError as error:
        task = asyncio.current_task()
        if task is None or task.cancelling():
            raise
        raise RuntimeError("the handler has awaited something that was cancelled") from error
