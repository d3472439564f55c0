"""MOVE from one database to another where these do not lie together, since one of them is whole.

    copy      COPY runs where the new key is; the old one is read from a quorum, as by any other reader
    delete    where the old key is, unless it is another version than the one that was copied
    undo      if it is another: delete the copy, unless that has changed, too, and begin again. The copy is
              also deleted if the second step is refused

The key is in both databases for a moment, and stays there if the node of its client dies meanwhile; it is
never in none. COPY to such a database is the first step alone. Expiry is no change (execute/watching.py).
"""

from cluster.quorum.failure import as_failure, partly_done
from resp_kv.commands.table import row_of
from resp_kv.resp.encoding import elements_of
from resp_kv.routing.execute.job import Job
from resp_kv.routing.execute.watching import Copied, Moved, dot_of, watch_copied

TRIES_MAX = 10
CHANGED = frozenset((b"*-1\r\n", b"_\r\n"))
CHANGES_ALWAYS = "ERR the key changes all the time; it was not moved"
IN_BOTH = "ERR the key and its copy were both changed meanwhile; it is in both databases now"
COPY_STAYS = "the copy may stay in the other database"


class CrossDatabaseMove:
    """`job` is the MOVE; `then(reply, error)`."""

    def __init__(self, router, job, then):
        self.router, self.job, self.then = router, job, then
        self.key, self.tries = job.args[1], 0
        self.copy_dot = self.refusal = None
        self.at_target = job.like(job.args)
        self.at_target.db = int(job.args[2])

    def copy(self):
        self.tries += 1
        self.router.run(self.job.like(self.job.args), self.delete)

    def delete(self, reply, error):
        if error is not None or not reply.startswith(b"*"):    # no such key, or one in the other database
            self.then(reply, error)
            return
        dot, self.copy_dot = [dot_of(element.split()[1:]) for element in elements_of(reply)]
        if isinstance(dot, Copied):
            dot = Moved(*dot)
        self.router.run(deletion(self.job, self.key, dot), self.deleted)

    def deleted(self, reply, error):
        if error is not None and not as_failure(error).definite:
            self.then(None, error)
        elif error is None and reply not in CHANGED:
            self.then(b":1\r\n", None)
        else:
            self.refusal = error
            self.router.run(deletion(self.at_target, self.key, self.copy_dot), self.undone)

    def undone(self, reply, error):
        if error is not None:
            self.then(None, partly_done(error, COPY_STAYS))
        elif reply in CHANGED:
            self.then(None, IN_BOTH)
        elif self.refusal is None and self.tries < TRIES_MAX:
            self.copy()
        else:
            self.then(None, self.refusal or CHANGES_ALWAYS)


class DotRead(Job):
    """Reads what `watch_copied` notes of a key, from a quorum: `dot`."""

    dot = None

    def run_for(self, context, view):
        view.overlay.passes_marks = True   # it cannot wait here; a key that was held counts as changed
        self.dot = watch_copied(context, self.db, self.args[1])


def read_dot(router, job, key, then):
    """Read the dot of a key in the database of a job: `then(dot, error)`."""
    read = DotRead(row_of([b"watch"]), [b"WATCH", key], job.db, job.resp, job.home, job.levels)
    read.shows_any = True                  # the transaction that follows compares the dot in the log
    router.run_unlocked(read, lambda _, error: then(read.dot, error))


def transaction(job, *commands):
    """A Job of the same client."""
    made = job.like(commands[0])
    made.row, made.queued = None, [(row_of(words), words) for words in commands]
    made.is_transaction = True
    return made


def deletion(job, key, dot):
    """The Job that deletes a key if it still has this dot; else its reply is one of CHANGED. It looks at the
    record first, so that it deletes just that version: a blind DEL is stamped again past a newer one."""
    made = transaction(job, [b"OBJECT", b"IDLETIME", key], [b"DEL", key])
    made.watched = {(job.db, key): dot}
    return made
