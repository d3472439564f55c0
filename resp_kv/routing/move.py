"""MOVE from one database to another where these do not lie together, since one of them is whole.

    look      which version of the key is there
    copy      COPY runs where the new key is; the old one is read from a quorum, as by any other reader
    delete    where the old key is, unless it has changed since the look: then all of it once more

The key is in both databases for a moment, and stays there if the node of its client dies meanwhile; it is
never in none. COPY to such a database is the second step alone.
"""

from resp_kv.commands.table import row_of
from resp_kv.routing.execute.job import Job

TRIES_MAX = 10
CHANGED = frozenset((b"*-1\r\n", b"_\r\n"))
CHANGES_ALWAYS = "ERR the key changes all the time; it is in both databases now"


class CrossDatabaseMove:
    """`job` is the MOVE; `then(reply, error)`."""

    def __init__(self, router, job, then):
        self.router, self.job, self.then = router, job, then
        self.key, self.target, self.tries = job.args[1], job.args[2], 0
        self.dot = None

    def look(self):
        self.tries += 1
        read_dot(self.router, self.job, self.key, self.copy)

    def copy(self, dot, error):
        self.dot = dot
        if error is not None:
            self.then(None, error)
            return
        words = [b"COPY", self.key, self.key, b"DB", self.target]
        if self.tries > 1:
            words.append(b"REPLACE")         # what is there is its own
        self.run(self.job.like(words), self.delete)

    def delete(self, reply, error):
        if error is not None:
            self.then(None, error)
            return
        if reply != b":1\r\n":              # there is no such key, or there is one in the other database
            self.then(reply if self.tries == 1 else b":1\r\n", None)
            return
        self.run(deletion(self.job, self.key, self.dot), self.deleted)

    def deleted(self, reply, error):
        if error is not None:
            self.then(None, error)
        elif reply not in CHANGED:
            self.then(b":1\r\n", None)
        elif self.tries < TRIES_MAX:
            self.look()
        else:
            self.then(None, CHANGES_ALWAYS)

    def run(self, job, then):
        self.router.run(job, then)


class DotRead(Job):
    """Reads what WATCH would note of a key, from a quorum: `dot`."""

    dot = None

    def run_for(self, context, view):
        self.dot = context.keyspace.dot(self.args[1])


def read_dot(router, job, key, then):
    """Read the dot of a key in the database of a job: `then(dot, error)`."""
    read = DotRead(row_of([b"watch"]), [b"WATCH", key], job.db, job.resp, job.home, job.levels)
    router.run_unlocked(read, lambda _, error: then(read.dot, error))


def transaction(job, *commands):
    """A Job of the same client."""
    made = job.like(commands[0])
    made.queued = [(row_of(words), words) for words in commands]
    made.is_transaction = True
    return made


def deletion(job, key, dot):
    """The Job that deletes a key if it still has this dot; else its reply is one of CHANGED. It looks at the
    record first, so that it deletes just that version: a blind DEL is stamped again past a newer one."""
    made = transaction(job, [b"OBJECT", b"IDLETIME", key], [b"DEL", key])
    made.watched = {(job.db, key): dot}
    return made
