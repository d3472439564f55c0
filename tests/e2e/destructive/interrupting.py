"""Runs `resp-kv` as a process that gets a signal at an exact moment."""

import itertools
import os
import pkgutil

from tests.e2e import forking


def run_interrupted(number, moment, words):
    """Return the CompletedProcess. `moment` is ("module:function", call), and the signal comes just before
    that call of the function, counted from 1."""
    return forking.run(*words, first=(f"{__name__}:signal_before", int(number), *moment))


def signal_before(number, function, call):
    place, _, name = function.replace(":", ".").rpartition(".")
    owner, calls = pkgutil.resolve_name(place), itertools.count(1)
    original = getattr(owner, name)

    def signalling(*arguments, **options):
        if next(calls) == call:
            os.kill(os.getpid(), number)
        return original(*arguments, **options)

    setattr(owner, name, signalling)
