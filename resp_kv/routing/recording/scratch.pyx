"""Running commands on values that only this node has, with their usual bodies. Nothing is stored."""

from cluster.requests.coordinator cimport Coordinator
from cluster.storage.shared cimport Shared
from cluster.versions.head cimport Head, items_in
from cluster.versions.state cimport State, state_of_head, unwritten
from resp_kv.resp.encoding cimport encoded_reply
from resp_kv.routing.across.trials cimport copy_of
from resp_kv.routing.execute.context cimport CommandContext

from cluster.atomic import view as views
from cluster.errors import StoreError
from cluster.quorum.failure import Failure
from resp_kv.commands.portions import last
from resp_kv.commands.reply_limit import check_reply
from resp_kv.errors import CommandError

ANY_DRIFT_MS = 1 << 46


cdef class Scratch(View):
    """A key is missing until it is `reset`, unless `load(stored key)` gives its State. Every collection stays
    in its head, whatever its size. Its clock stands at the time at which it was made, which may be that of
    an old recording. So it believes any timestamp."""

    def __init__(self, router, load=None):
        cdef Coordinator coordinator = router.coordinator
        View.__init__(self, copy_of(coordinator.clock), coordinator.roster.actor,
                      (<Shared?>router.shared).pair_bytes_max, router.siblings_max)
        self.coordinator, self.node, self.load = coordinator, router.node, load
        self.clock.drift_ms_max = ANY_DRIFT_MS

    cpdef bytes run(self, client, int db, int resp, Command row, list args, bint is_observed=False):
        """Return the encoded reply of a client's command. Raises StoreError for what undoes a script."""
        cdef CommandContext context = ScratchContext.__new__(ScratchContext)
        context.prepare(self.node, self, db, resp, client, None)
        context.may_wait = False
        try:
            value = self.node.observers.run(context, row, args) if is_observed else row.handler(context, args)
            value = check_reply(context, row, last(value) if row.is_generator else value)
        except (CommandError, StoreError) as error:
            if isinstance(error.text, Failure):
                raise
            value = CommandError(error.text)
        return encoded_reply(value, resp == 3)

    cdef int reset(self, bytes key, state) except -1:
        """Give a stored key this State, as if nothing had written it. None stands for a missing key."""
        self.reads.states[key] = unwritten() if state is None else state
        self.overlay.written.pop(key, None)
        self.overlay.valued.pop(key, None)
        return 0

    cpdef State state(self, key):
        if key not in self.reads.states and key not in self.overlay.written:
            self.reads.states[key] = (None if self.load is None else self.load(key)) or unwritten()
        self.overlay.passes_marks = True
        return View.state(self, key)

    cdef int write_head(self, key, State state, Head head) except -1:
        self.has_overgrown |= len(items_in(head)) > views.PACKED_ITEMS_MAX
        self.overlay.written[key] = state_of_head(head)
        return 0


cdef class ScratchContext(CommandContext):
    sees_all_slots = True

    @property
    def source(self):
        return self.home.source
