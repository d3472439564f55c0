"""What an Execution (execution.pyx) needs to know of a command, without depending on the server."""


cdef class Levels:
    """What a command asks of reads and writes. `flags`: STRICT where no stand-in counts, SLOPPY where its
    client has chosen that they do, else 0."""

    def __init__(self, read, write, read_timeout_ms, write_timeout_ms, flags=0):
        self.flags = flags
        self.read, self.write = read, write
        self.read_timeout_ms, self.write_timeout_ms = read_timeout_ms, write_timeout_ms

    cpdef bint same(self, Levels other) except -1:
        """Whether a command with these may run in one piece with one that has the others."""
        return (self.read == other.read and self.write == other.write and self.flags == other.flags
                and self.read_timeout_ms == other.read_timeout_ms
                and self.write_timeout_ms == other.write_timeout_ms)


cdef class Task(Sink):
    """A command as an Execution sees it.

    keys            the stored keys that it locks; this node has a replica of their partition
    reads           those that it will certainly ask for: they are read before its first run
    deadline        that of its command
    waited_ms       for so long it counts as having waited for its keys already, in earlier attempts
    leader          this node's Leader of the commit log that it goes through, or None (CommitLogs.leader_for)
    claims_keys     while it waits for one of its keys, later commands do not get the others (locks.pyx)
    gathers         it is a dry run, to which large collections look empty
    is_impatient    it fails at once where others use one of its keys, unless it names only that one
    is_noted        it is a blocking pop, which may have to be undone: `before_write` is to be called
    reads_committed it must not see staged writes, because what it learns outlasts a failed entry: as the undo
                    of a pop, or in the index of a hash's deadlines
    runs_script     it may read many keys that it does not name, so it is worth a wait for the read lease
    """

    cpdef run(self, View view):
        """Return the reply. It is called again after NeedsDisk, and under a new leader."""
        raise NotImplementedError

    cpdef list further_reads(self):
        """Return more keys that it may ask for. They are read together with the first one that it lacks."""
        return []

    def named_keys(self):
        """Return the stored keys that it is known to read or overwrite, before it has run."""
        return self.keys

    def defers_reads(self):
        """Return whether a key is read only once a run has looked at it."""
        return False

    def holder_age_hlc(self):
        """Return when the transaction arrived for which it would hold its keys, or 0 if it holds none."""
        return 0

    def ends_transaction(self):
        """Return whether it releases the keys of a transaction, which this node's limits must not prevent."""
        return False

    def joins_keys(self):
        """Return whether one of its commands or transactions may use several keys."""
        return True

    def passes_pins(self):
        """Return whether it is a step of a transaction, which has its own rules for pinned keys."""
        return False

    def is_plain_write(self):
        """Return whether it writes blindly, and so waits only briefly for a pinned key."""
        return False

    def may_pass_marks(self, key):
        """Return whether it is shown the old value of a stored key that a transaction across slots holds."""
        return False

    cpdef bint is_wanted(self) except -1:
        """Return whether somebody still waits for the reply. If not, nothing is read or written."""
        return True

    def is_read_wanted(self, has_begun):
        """Return whether it is worth a run although it may no longer write. One that `has_begun` to read or
        to run may turn out to write nothing."""
        return False

    def expires_within(self, span_ms):
        """Return whether it will no longer be wanted after so long, whatever its Deadline allows."""
        return False

    cpdef int prolong(self) except -1:
        """It takes long, but makes progress: whoever waits for it shall go on waiting."""
        return 0

    def prolong_attempt(self):
        """Begin the time-out of this attempt again at the node of its client, if that is another one."""

    def keep_sender_waiting(self):
        """Renew its Deadline at the node of its client, if that is another one."""

    def belongs_in_log(self):
        """Return whether it has to take a commit log, although none could serve it when it began."""
        return False

    cpdef bint is_divisible(self) except -1:
        """Return whether its last run did nothing outside the view, so that parts of it may be undone."""
        return False

    def is_upkeep(self):
        """Return whether the reserve of full disks may take its writes (commits/full_disks.py)."""
        return False

    cpdef before_write(self, reply):
        """Hear the reply before anything of it is stored or sent. May raise StoreError."""
        raise NotImplementedError

    cpdef ended(self, execution, reply, error):
        """Take the reply of its Execution, or a Failure. It is called once."""
        raise NotImplementedError
