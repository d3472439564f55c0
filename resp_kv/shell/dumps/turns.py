"""Calling the connections and the cluster code, which run in turns of the driver, from a coroutine."""

import asyncio
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any


@contextmanager
def turn(driver: Any) -> Iterator[None]:
    """Run a block that does not await as a turn, at whose end its frames and replies are sent."""
    driver.begin_outside()
    try:
        yield
    finally:
        driver.finish_outside()


async def called_back(driver: Any, start: Callable[[Callable[..., None]], object]) -> tuple[Any, ...]:
    """Run `start(then)` as a turn, and return the arguments with which `then` is first called."""
    future: asyncio.Future[tuple[Any, ...]] = asyncio.get_running_loop().create_future()

    def then(*arguments: Any) -> None:
        if not future.done():
            future.set_result(arguments)

    with turn(driver):
        start(then)
    return await future
