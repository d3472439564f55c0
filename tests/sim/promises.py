"""With `appendfsync always`, no vote leaves before its promise is synced.

A power cut must fall into a window of milliseconds to make an early vote do harm. So this is checked for each
vote, by the position in the log at which the store has taken the promise.
"""

from cluster.bus.wire import LOCAL_LOG, split_frame
from cluster.commits.log import TERMS, TERMS_PREFIX
from cluster.commits.votes import Vote
from resp_kv.shell.storage.store import EngineStore

VOTED = ord("w")


class PromiseStore(EngineStore):
    def __init__(self, engine):
        super().__init__(engine)
        self.promises = {}                 # (group, term) -> a position in the frame that has stored it

    def keep(self, key, hlc, value):
        super().keep(key, hlc, value)
        if key.startswith(TERMS_PREFIX):
            promise = int.from_bytes(key[len(TERMS_PREFIX):], "big"), TERMS.unpack(value)[0]
            self.promises.setdefault(promise, self.engine.written_position + 1)

    def check_answer(self, node, frame):
        if frame[8] != VOTED:
            return
        _, _, header, key, _ = split_frame(frame)
        group = 2 * node.coordinator.roster.plan_for(key).partition + bool(header["flags"] & LOCAL_LOG)
        position = self.promises.get((group, header["actor"]), 0)
        assert header["status"] != Vote.GRANTED or position <= self.engine.synced_position, (
            f"node {node.number} votes in log {group} before its promise is synced")
