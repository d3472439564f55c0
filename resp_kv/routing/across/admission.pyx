"""Which transactions may have keys of several slots. That never depends on where the keys lie."""

from cluster.atomic.task cimport Levels
from cluster.bus.roster cimport Roster
from cluster.bus.wire cimport STRICT
from cluster.placement.keys cimport DATABASE_AT, WHOLE
from resp_kv.commands.row cimport MIGRATE, ONE_KEY, SCATTER, SCRIPT, Command
from resp_kv.routing.admission cimport touches_others
from resp_kv.routing.execute.command_keys cimport are_together, is_crossing
from resp_kv.routing.execute.job cimport Job

from cluster.quorum.failure import NOTHING_DONE
from cluster.quorum.levels import LOCAL_QUORUM, QUORUM, SERIAL, text_of
from resp_kv.advice import CROSS_SLOT, LARGE_TRANSACTION
from resp_kv.config.budgets import Cap
from resp_kv.errors import CommandError

OF_TWO_DATABASES = (f"{CROSS_SLOT}: a transaction with keys of a whole database has none of another "
                    "database. Keep its keys in one database, or send a transaction for each")
KEYS = Cap(50_000, 8192, 10_000)
BYTES = Cap(40 << 20, 12, 17 << 20)    # a pair of 16 MB has to pass, and all may become one record
cdef Py_ssize_t WORD_BYTES = 10        # that each word counts beside its own


def check_keys(router, Job job, list stored):
    """Raise CommandError unless the client of a job may use these stored keys in one transaction."""
    cdef Roster roster = router.coordinator.roster
    cdef bytes key
    if job.home.on_cluster_port:
        raise router.cross_slot(job.home)
    for key in stored:
        if <unsigned char>key[DATABASE_AT] >= WHOLE:
            raise CommandError(OF_TWO_DATABASES)
    if not roster.has_one_log(roster.plans[0], job.level()):
        raise cross_slot(
            router, job, f"a transaction may span slots at write level QUORUM, not at {text_of(job.level())}")


def takes_one_log(Roster roster, Job job):
    """Return whether the steps of a job would go through the log of all replicas."""
    return roster.has_one_log(roster.plans[0], SERIAL if job.is_serial() else job.levels.write)


def check_commands(router, Job job, list commands, list named):
    """Raise CommandError unless each of [(row, args), ...] has one key at most, or divides by key. `named`
    has the stored keys of each. Others have to be recorded (routing/recording)."""
    cdef Command row
    cdef Py_ssize_t at
    for at, (row, args) in enumerate(commands):
        if row.route != ONE_KEY and row.route != SCATTER and (
                row.route == MIGRATE or touches_others(row, args)
                or len(set(named[at])) > 1):
            which = " on several keys" if row.route != SCRIPT and len(set(named[at])) > 1 else ""
            until = "" if row.route == MIGRATE else " before `resp-kv cluster upgrade`"
            raise cross_slot(router, job, f"a transaction with '{row.name}'{which} cannot span slots{until}")


def check_size(Job job, list named):
    """Raise CommandError if a transaction is too large, before anything of it is copied. Its parts store each
    command in RESP, and each key once more. A command that divides repeats its other words for each key."""
    cdef Py_ssize_t size = bytes_in(job.stored), at
    cdef Command row
    cdef list args, own
    for at, (row, args) in enumerate(job.queued):
        own = named[at]
        size += bytes_in(args)
        if row.route == SCATTER and len(own) > 1:
            size += len(own) * bytes_in(args[:1] + args[1 + row.key_step * len(own):])
    if size <= BYTES.least and len(job.stored) <= KEYS.least:
        return
    keys_max, bytes_max = [cap.under(job.home.node.config.sizing.limit_bytes) for cap in (KEYS, BYTES)]
    if size > bytes_max or len(set(job.stored)) > keys_max:
        raise CommandError(f"EXECABORT Transaction discarded because one across slots has at most {keys_max} "
                           f"keys and {bytes_max >> 20} MB of commands; {LARGE_TRANSACTION}"
                           f"{NOTHING_DONE}")


def count_steps(Roster roster, int count):
    """Note that so many steps will need the leader of a key (affinity.py)."""
    roster.count_steps(count)


def levels_of_steps(Job job):
    """Return the Levels for the steps of a job that has been admitted. No fallback serves them."""
    cdef Levels levels = job.levels
    return Levels(levels.read, QUORUM if levels.write == LOCAL_QUORUM else levels.write,
                  levels.read_timeout_ms, levels.write_timeout_ms, STRICT)


cdef object cross_slot(router, Job job, str reason):
    """Return the error for the job of a WATCH or a transaction."""
    cdef Command row
    if job.queued is None or job.watched:
        return router.cross_slot(job.home, reason)
    for (row, _), own in zip(job.queued, job.named(router.node.keyspaces)[2]):
        if own and not (row.route in (SCATTER, MIGRATE) or are_together(own) or is_crossing(row, own)):
            return router.cross_slot(job.home, reason)
    return router.cross_slot(job.home, reason, works_without_multi=True)


cdef Py_ssize_t bytes_in(list words) except -1:
    cdef Py_ssize_t size = 0
    for word in words:
        size += WORD_BYTES + len(word)
    return size
