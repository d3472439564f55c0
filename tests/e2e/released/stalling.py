"""Run `-m resp_kv ...` of a release, but let its transactions across slots stand still at a chosen step.

No timing of a kill could choose the step. The release still writes every record itself. This file runs in its
Python, and must not import the tests.
"""

import runpy
import sys

from resp_kv.routing.across.attempt import Attempt
from resp_kv.routing.across.parts import Step
from resp_kv.routing.across.resolver import Resolver

DECIDE, COMMIT = Attempt.decide, Attempt.commit


class Standstill:
    def start(self, then):
        Resolver.tick = Resolver.meet_mark = lambda *_: None       # a slow answer would end the attempt
        print("an attempt stands still", flush=True)


def has_key(attempt, prefix):
    return any(prefix in share.key for part in attempt.parts.values() for share in part.shares)


def decide(attempt):
    if has_key(attempt, b"across:undecided:"):
        yield Standstill()
    yield from DECIDE(attempt)


def commit(attempt, decision):
    if has_key(attempt, b"across:decided:"):
        yield attempt.new_round(Step.COMMIT, attempt.others[:1])
        yield Standstill()
    yield from COMMIT(attempt, decision)


if __name__ == "__main__":
    Attempt.decide, Attempt.commit = decide, commit
    del sys.argv[:2]
    runpy.run_module("resp_kv", run_name="__main__", alter_sys=True)
