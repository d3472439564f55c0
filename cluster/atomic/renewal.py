"""A command has run for longer than what it read may be built on: a long script, or a copy of many items.

Its node was silent meanwhile, so another one may have taken its place. To run it again would take as long
again. Instead its keys are read once more: if nothing new is there it is as if it had read them only now.
Items are left out, since an equal head means equal items.
"""

from cluster.requests.request import Sink
from cluster.versions.state import from_record, merge


class Renewal(Sink):
    """Reads with these `flags`, and calls `then(whether all is as it was read)` once."""

    def __init__(self, execution, flags, then):
        view = execution.view
        self.coordinator, self.levels, self.then = execution.coordinator, execution.levels, then
        self.states = dict(view.reads.states)
        self.flags, self.holds = flags, True

    def start(self):
        levels, keys = self.levels, list(self.states)
        if not keys:
            self.then(True)
        for key in keys:
            self.coordinator.read(key, levels.read, levels.read_timeout_ms, self, self.flags)

    def finished(self, request):
        state = self.states.pop(request.key)
        if not request.succeeded or (request.found and state != merge(state, from_record(
                request.hlc, request.actor, request.expiry_word, request.annotation, request.tombstone,
                request.value))):
            self.holds = False
        if not self.states:
            self.then(self.holds)
