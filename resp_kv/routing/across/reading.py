"""Transactions that only read, and WATCH. They store nothing.

All partitions are read, and then asked whether their keys still have the same versions. If so, the keys had
those together at the instant between the two rounds. No key may have expired before the last was read.
One job that has read all keys is such an instant by itself.
If that fails, the next try pins its keys (pins.py), and reads those again that have expired.
"""

from typing import Any

from resp_kv.resp.encoding import encoded_reply
from resp_kv.routing.across.admission import levels_of_steps
from resp_kv.routing.across.parts import Header, Part, Share, Step, new_part
from resp_kv.routing.across.rounds import Round
from resp_kv.routing.across.transaction import Group, Steps, Then, as_refusal


class Reading(Group):
    def run(self) -> Steps:
        self.joined.use_home(next(iter(self.parts)))
        if "m" in self.router.node.observers.events.chosen and not (yield from self.compare_watched()):
            return                         # a transaction that does not run has no events of misses
        if not (yield from self.prepare_pins()):
            return
        rest = [part for partition, part in self.parts.items() if partition not in self.last]
        last = [self.parts[partition] for partition in self.last]
        jobs = []
        for parts in (rest, last):
            yield (read := self.new_round(Step.READ, parts))
            if read.failures or read.objections:
                self.unpin(self.parts)
                self.heed(read)
                if self.awaited_key is not None:
                    yield from self.wait_for_older(read)
                return
            self.joined.take_looks(read.answers)
            jobs.append(read.jobs)
        if (failure := self.refusal_of_replies()) is not None:
            self.unpin(self.parts)
            self.refuse(self.transactions, failure)
        elif not (yield from self.read_expired_again()):
            self.unpin(self.parts)
        elif sum(jobs) == 1 and not self.pins and self.router.coordinator.leases.holder.wanted:
            self.answer_all_but([])
        else:
            is_instant = jobs[-1] == 1 and not self.joined.expired_reads(self.joined.time_ms)
            yield from self.validate(self.last if is_instant else [])

    def validate(self, unchecked: list[int]) -> Steps:
        """The `unchecked` partitions were read together after all others, which is such an instant."""
        yield (check := self.new_round(Step.VALIDATE, list(self.parts.values())))
        changed = [answer.partition for answer in check.objections if answer.partition not in unchecked]
        self.answer_all_but([*check.failures, *changed])
        self.note_overwritten(changed)

    def answer_all_but(self, failed: list[int]) -> None:
        """Transactions with a key in one of these partitions, or with one that has expired, read again."""
        outdated = set(self.using([*failed, *self.joined.expired_meanwhile()]))
        for transaction, reply in zip(self.transactions, self.joined.replies(), strict=True):
            if transaction in outdated:
                transaction.readings += 1
            else:
                transaction.answer(reply, None)


def watch(router: Any, job: Any, stored: list[bytes], then: Then) -> Steps:
    """Give `then` the reply that the job of a WATCH would have, if its `stored` keys lay together."""
    parts: dict[int, Part] = {}
    for key in dict.fromkeys(stored):
        partition = router.coordinator.roster.plan_for(key).partition
        parts.setdefault(partition, new_part(partition, [])).shares.append(Share(key, job.db))
    yield (look := Round(router, Step.WATCH, Header(), list(parts.values()), levels_of_steps(job)))
    if look.failures:
        then(None, as_refusal(next(iter(look.failures.values()))))
        return
    seen = {share.key: answer.watch for partition, part in parts.items()
            for share, answer in zip(part.shares, look.answers[partition].shares, strict=True)}
    then(encoded_reply([seen[key] for key in stored], False), None)
