"""What this node knows to be settled.

A version is *settled* when no later read can show an older one, and it will never take effect again. That is
so once its write has succeeded: a majority has it then, and so have the leader and all who read alone. Until
then a read without the log must not show it. Versions do not store this. It follows from their stamps:

    a plain write or a flush   by the account of the process that has stamped it (account.pyx), or because a
                               logged command has committed it with a receipt (atomic/seen_writes.pyx)
    the work of a command      by how far the partition's log is complete, since a leader stamps in order
    a deadline that has passed when no command can renew it any more: the log is complete beyond it, or a
                               majority has known of no leader since (requests/settling_reads.pyx)
    anything old               by the proof of anti-entropy that all replicas have it

All of this is in memory, and whatever is not known counts as unsettled. reports.pyx spreads the knowledge.
docs/decisions/0061-plain-writes.md has the argument.
"""

cimport cython
from cluster.leases.grants cimport UNDECIDED
from cluster.settling.account cimport has_succeeded
from cluster.settling.own_stamps cimport SUCCEEDED, WEAKLY, Ending
from cluster.versions.expiry cimport deadline_or_never, has_expiry
from cluster.versions.fields cimport fold, text_digest
from cluster.versions.head cimport is_head
from cluster.versions.hlc cimport LOGICAL_BITS
from cluster.versions.sibling cimport Unwrapped
from cluster.versions.state cimport take_shown
from cpython.list cimport PyList_GET_ITEM
from cpython.object cimport PyObject
from libc.stdlib cimport calloc, free

from cluster.quorum import levels
from cluster.versions.writers import NAME_BITS

cdef int SERIAL = levels.SERIAL
cdef uint64_t PROCESS_BITS = ~(<uint64_t>NAME_BITS | LOG_ACTOR | LOCAL_LOG_ACTOR | 1)
cdef uint64_t MIXED = 0x9E3779B97F4A7C15
cdef enum:
    RECENT_BITS = 8
    ACCOUNTS_MAX = 4096
    CONFIRMED = 1 << 17


@cython.final
cdef class Settled:
    def __init__(self, Grantor grantor, Replica replica, OwnStamps own):
        self.roster, self.grantor, self.replica, self.own = grantor.roster, grantor, replica, own
        self.clock = replica.clock
        self.accounts, self.recent, self.completed = {}, [None] * (1 << RECENT_BITS), set()

    def __dealloc__(self):
        free(self.confirmed)

    def use_actor(self, uint64_t actor):
        self.own.process = process_of(actor)

    cdef bint allows(self, Plan plan, int level, const char* key, uint32_t size, const Row* row) except -1:
        """Return whether a record is known to be settled, or a read at this level promises no order."""
        if is_reported(self, key, row) and level != SERIAL:
            return True
        if has_version(self, plan.partition, key, size, row, level == SERIAL) and not (
                has_expiry(row.expiry) and self.is_expiry_open(plan, level, key[:size], row)):
            return True
        return not is_ordered(plan, level)

    cdef bint allows_ended(self, Plan plan, int level, bytes key, const Row* row) except -1:
        """`allows` for a plain write that has succeeded, as its writer has just said."""
        cdef Account account = self.account_of(row.actor)
        if level == SERIAL and (account is None or row.hlc <= account.weak_hlc):
            return False
        return not self.is_expiry_open(plan, level, key, row)

    cdef bint is_expiry_open(self, Plan plan, int level, bytes key, const Row* row) except -1:
        """Return whether a command that ran before a record's deadline may still renew it, or is in flight
        with other keys. At SERIAL, no key may return at a node whose clock is behind either."""
        cdef uint64_t deadline_ms = deadline_or_never(row.expiry), now_ms = self.clock.now_ms
        cdef uint64_t margin_ms = 2 * self.clock.drift_ms_max
        if level == SERIAL and deadline_ms and deadline_ms < now_ms + margin_ms < deadline_ms + 2 * margin_ms:
            return True
        if not self.renewed_until_ms(plan) < deadline_ms <= now_ms:
            return False
        if plan.mine < 0 or self.knows_other_leader(plan, self.roster.me) or (
                plan.count > 1 and self.unled_ms[plan.partition] < deadline_ms):
            return True
        return self.replica.staged_hlc(key) != 0 or key in self.replica.tied

    cdef uint64_t renewed_until_ms(self, Plan plan) noexcept:
        """Return up to which deadline all renewals of a partition's keys are known to have ended."""
        cdef uint64_t logged_ms = logged_until(self, plan.partition) >> LOGICAL_BITS
        if plan.mine >= 0 and self.grantor.given[plan.partition].leaders[0]:
            return logged_ms
        return max(logged_ms, self.unled_ms[plan.partition])

    cdef bint knows_other_leader(self, Plan plan, int member) noexcept:
        """Return whether this replica knows of an open term, unless that is of the replica `member`."""
        cdef int leader = self.grantor.given[plan.partition].leaders[0]
        return leader != 0 and (leader != member + 1 or plan.position(member) < 0)

    cdef bint is_log_quiet(self, Plan plan, bytes key) except -1:
        """Return whether this replica sees no sign of an entry that a failure has left undecided. A read at
        SERIAL would decide it, so that a client can find out what has become of its command."""
        cdef int leader = self.grantor.given[plan.partition].leaders[0]
        if leader == self.roster.me + 1:
            return not self.replica.staged_hlc(key)
        return leader == 0 or (leader != UNDECIDED and self.roster.is_responsive(leader - 1))

    cdef bint has_write(self, int partition, const char* key, uint32_t size, uint64_t hlc, uint64_t actor,
                        bint needs_majority) except -1:
        """Return whether a plain write is settled. One that has succeeded below a majority is promised no
        order, and counts unless the caller `needs_majority`."""
        cdef Account account = self.account_of(actor)
        cdef Ending ending
        cdef uint64_t digest
        if account is not None and has_succeeded(account, hlc, key) and not (
                needs_majority and hlc <= account.weak_hlc):
            return True
        if hlc < self.replica.verified[partition] and (
                (hlc >> LOGICAL_BITS) + SEEN_MS + EXTRA_MS + 2 * self.clock.drift_ms_max < self.clock.now_ms):
            return True
        if account is self.own:
            ending = self.own.ending_of(hlc, key)
            if ending == SUCCEEDED or (ending == WEAKLY and not needs_majority):
                return True
        if self.confirmed == NULL:
            return False
        digest = digest_of(key, size, hlc, actor)
        return self.confirmed[digest % CONFIRMED] == digest

    cdef int confirm(self, const char* key, uint32_t size, uint64_t hlc, uint64_t actor) except -1:
        """Remember that the plain write of a stored key is settled, perhaps in place of another one."""
        cdef uint64_t digest = digest_of(key, size, hlc, actor)
        if self.confirmed == NULL:
            self.confirmed = <uint64_t*>calloc(CONFIRMED, sizeof(uint64_t))
            if self.confirmed == NULL:
                raise MemoryError
        self.confirmed[digest % CONFIRMED] = digest
        return 0

    cdef int note_complete(self, Plan plan, uint64_t hlc, bint is_news) except -1:
        """This node has completed an entry of the log over all replicas, which it proposed at that time. The
        others need not hear of one that concerns only whole databases."""
        self.complete_hlc[plan.partition] = max(self.complete_hlc[plan.partition], hlc)
        if is_news:
            self.completed.add(plan.partition)
            self.own.note_news(plan, 0)
        return 0

    cdef Account account_of(self, uint64_t actor):
        """Return the Account of an actor's process, or None."""
        cdef uint64_t process = process_of(actor)
        if process == self.own.process:
            return self.own
        cdef Py_ssize_t at = process * MIXED >> 64 - RECENT_BITS
        cdef Account account = <Account>self.recent[at]
        if account is None or account.process != process:
            account = self.recent[at] = self.accounts.get(process)
        return account

    cdef Account reporting_account(self, uint64_t actor):
        """Return the Account of another process that has sent a report, and keep it longest."""
        cdef uint64_t process = process_of(actor)
        cdef Account account = self.accounts.pop(process, None) or Account(process)
        self.accounts[process] = account
        if len(self.accounts) > ACCOUNTS_MAX:
            del self.accounts[next(iter(self.accounts))]
        return account


cdef uint64_t process_of(uint64_t actor) noexcept:
    return actor & PROCESS_BITS


cdef inline bint is_reported(Settled settled, const char* key, const Row* row) noexcept:
    """The usual case of `allows`: a plain write without a deadline, whose process has an account at hand."""
    cdef uint64_t process = row.actor & PROCESS_BITS
    cdef PyObject* account = <PyObject*>settled.own if process == settled.own.process else PyList_GET_ITEM(
        settled.recent, process * MIXED >> 64 - RECENT_BITS)
    return (is_plain_write(row) and not has_expiry(row.expiry) and account != <PyObject*>None
            and (<Account>account).process == process and has_succeeded(<Account>account, row.hlc, key))


cdef inline bint has_version(Settled settled, int partition, const char* key, uint32_t size, const Row* row,
                             bint needs_majority) except -1:
    """A command that has changed a deadline has logged the version, too. What was written in the log of one
    data centre, or merges without a log, is promised no order."""
    cdef Unwrapped string
    if is_plain_write(row):
        return settled.has_write(partition, key, size, row.hlc, row.actor, needs_majority)
    cdef uint64_t complete_hlc = logged_until(settled, partition)
    if not (is_plain_actor(row.actor) or row.actor & LOG_ACTOR):
        return not needs_majority or row.hlc < settled.replica.verified[partition]
    if row.hlc > complete_hlc:
        return False
    if not row.actor & 1:
        return row.annotation <= complete_hlc
    # The annotation of a causal record is the time of its last change at its replica.
    return 0 < row.annotation <= complete_hlc or is_head(row) or not take_shown(row, 0, &string) or (
        string.annotation <= complete_hlc)


cdef inline uint64_t logged_until(Settled settled, int partition) noexcept:
    return max(settled.complete_hlc[partition] + 1, settled.replica.verified[partition]) - 1


cdef inline uint64_t digest_of(const char* key, uint32_t size, uint64_t hlc, uint64_t actor) noexcept:
    return fold(fold(text_digest(key, size), hlc), actor) | <uint64_t>1 << 63
