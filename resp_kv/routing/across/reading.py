"""Transactions that only read, and WATCH. They hold no key.

All partitions are read, and then asked whether their keys still have the same versions. If so, the keys had
those together at the instant between the two rounds. No key may have expired before the last was read.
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
        yield (read := self.new_round(Step.READ, list(self.parts.values())))
        if read.failures or read.objections:
            self.heed(read)
            return
        self.joined.take_looks(read.answers)
        if (failure := self.refusal_of_replies()) is not None:
            self.refuse(self.transactions, failure)
        else:
            yield from self.validate()

    def validate(self) -> Steps:
        yield (check := self.new_round(Step.VALIDATE, list(self.parts.values())))
        changed = [answer.partition for answer in check.objections]
        outdated = set(self.using([*check.failures, *changed, *self.joined.expired_meanwhile()]))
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
