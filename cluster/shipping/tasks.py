"""Generators as the tasks of a transfer, so that its steps read in their order and clean up in one place.

A task yields a function, which starts something and is given the callback for its end. The callback's
arguments are the value of the `yield`. A task is never stopped from outside, so a thread that it has started
is over when its `finally` runs.
"""

from collections.abc import Callable, Generator
from typing import Any, TypeVar

from cluster.errors import StoreError

Result = TypeVar("Result")
Steps = Generator[Callable[[Callable[..., None]], object], tuple[Any, ...], Result]


class Failed(Exception):
    """The text completes a sentence that begins with the name of the other replica."""


class Task:
    """Runs until its first `yield` at once. `error` is the Failed or StoreError that has ended it."""

    def __init__(self, steps: Steps[None]) -> None:
        self.steps, self.is_done = steps, False
        self.error: Exception | None = None
        self.joiner: Callable[[], None] | None = None
        self.send(None)

    def send(self, value: Any) -> None:
        try:
            start = self.steps.send(value)
        except StopIteration:
            self.end(None)
        except (Failed, StoreError) as error:
            self.end(error)
        else:
            start(lambda *result: self.send(result))

    def end(self, error: Exception | None) -> None:
        self.is_done, self.error = True, error
        if self.joiner is not None:
            self.joiner()

    def join(self) -> Steps[None]:
        """Wait for its end, in one other task."""
        def set_joiner(then: Callable[[], None]) -> None:
            self.joiner = then

        if not self.is_done:
            yield set_joiner


def result_of(start: Callable[[Callable[..., None]], object]) -> Steps[Any]:
    """Return the result of something that a Carrier does, or raise Failed."""
    result, error = yield start
    if error is not None:
        raise Failed(error)
    return result


def sleep(env: Any, delay_ms: float) -> Steps[None]:
    yield lambda then: env.call_later(delay_ms, then)
