"""The part of a job that notices writes to awaited keys, so that their clients are served in the same entry.

    begin_run        before each run of a job; None while nobody waits at this node
    after_command    after each command, whole transaction or script that has left its writes in the view
    end              once, when the job has ended

A command that writes no awaited key costs one lookup for each key that is new in the view. All other work is
done by the job's Service (service.py).
"""

from functools import partial

from cluster.atomic.large cimport Draft, LargeCollections
from cluster.environment cimport Environment
from cluster.storage.store cimport ABSENT, PENDING
from cluster.versions.head cimport is_head
from cluster.versions.row cimport Row
from cpython.dict cimport PyDict_Next
from cpython.ref cimport PyObject
from resp_kv.commands.row cimport Command
from resp_kv.routing.execute.context cimport CommandContext

from cluster.errors import NeedsDisk
from cluster.versions.value_types import TYPES

cdef dict AWAITED_TYPES = {each.tag[0]: each.name for each in TYPES if each.can_be_awaited}


cdef Wakeups begin_run(Wakeups wakeups, node, View view):
    """Return the Wakeups of a job for its next run, given those of its last run or None."""
    if wakeups is None:
        queues = node.waiting.at_leader
        if queues is None or not queues.awaited:
            return None
        wakeups = Wakeups.__new__(Wakeups)
        wakeups.queues, wakeups.awaited = queues, queues.awaited
    elif wakeups.service is not None:
        wakeups.service.discard_run()
    wakeups.view, wakeups.written, wakeups.marks = view, None, None
    return wakeups


cdef class Wakeups:
    """`marks` has the awaited keys that the run has written, and what each held when it was served."""

    cpdef int after_command(self) except -1:
        """Run the waiting commands of the keys that have changed. Raises NeedsDisk and StoreError."""
        note_new_keys(self)
        while self.marks and (keys := changed_keys(self)):
            if self.service is None:
                self.service = self.queues.new_service()
            for key in keys:
                if key in self.awaited:
                    self.service.serve(self.view, key)
                self.marks[key] = self.written.get(key), changed_items(self.view, key)
            note_new_keys(self)            # BLMOVE fills another key
        return 0

    cdef int end(self, error) except -1:
        """Hand out the replies, or with an error let the clients try again."""
        service, self.service, self.view = self.service, None, None
        if service is not None:
            service.end(error)
        return 0


cdef int note_new_keys(Wakeups wakeups) except -1:
    """A run only adds keys to the view, and a dict keeps their order."""
    cdef PyObject* key
    cdef dict written = wakeups.view.overlay.written
    if written is not wakeups.written:
        wakeups.written, wakeups.position, wakeups.seen = written, 0, 0
    while wakeups.seen < len(written) and PyDict_Next(written, &wakeups.position, &key, NULL):
        wakeups.seen += 1
        if <object>key in wakeups.awaited:
            if wakeups.marks is None:
                wakeups.marks = {}
            wakeups.marks[<object>key] = None
    return 0


cdef list changed_keys(Wakeups wakeups):
    """Return the awaited keys that have changed since they were served. Lists and sorted sets are in the
    order of their creation, not in that of `marks`: an earlier command of the job may have written some."""
    cdef tuple mark
    cdef list keys = []
    for key, mark in wakeups.marks.items():
        if key in wakeups.awaited and (mark is None or mark[0] is not wakeups.written.get(key)
                                       or mark[1] != changed_items(wakeups.view, key)):
            keys.append(key)
    if len(keys) > 1:
        keys.sort(key=partial(birth_of, wakeups.view))
    return keys


def birth_of(View view, bytes key):
    """Return when a stored key was created, or 0 for a stream, which may exist while its readers wait, and
    for a key that is no collection. Raises NeedsDisk."""
    head = view.state(key).head
    return 0 if head is None or head.tag == ord("x") else head.birth_hlc


cdef Py_ssize_t changed_items(View view, key) except -1:
    """A run writes the head of a large collection only once, however many items it adds."""
    cdef Draft draft = None if view.used is None else (<LargeCollections>view.used).drafts.get(key)
    return 0 if draft is None else len(draft.changes)


def leader_of(View view):
    """Return the Leader of the commit log that a view's job goes through, or None."""
    return view.leader


def awaited_type(CommandContext context, bytes key):
    """Return the type of a key if clients can wait for it, "other" if not, or None. Raises NeedsDisk."""
    cdef Row row
    cdef int answer = context.keyspace.find_of_any_type(key, len(key), &row)
    if answer == PENDING:
        raise NeedsDisk
    if answer == ABSENT:
        return None
    return AWAITED_TYPES.get(<unsigned char>row.value[2], "other") if is_head(&row) else "other"


def run_command(CommandContext context, Command row, list args):
    """Return the reply value of a command. Raises what its handler does."""
    return context.run(row, args)


def send_soon(Environment env, int member, bytes frame):
    """Send a frame that may wait some milliseconds for the next one to that member."""
    env.send_soon(member, frame)


def mark_changed(Wakeups wakeups, bytes key):
    """Have a stored key served after the current command, as if that had written it."""
    if wakeups.marks is None:
        wakeups.marks = {}
    wakeups.marks[key] = None
