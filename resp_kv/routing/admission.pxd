# The steps that every command and transaction of a client takes before it is routed.

from cluster.atomic.task cimport Levels
from resp_kv.commands.row cimport SCAN, SCRIPT, SORT, Command
from resp_kv.routing.execute.command_keys cimport are_together, has_pattern, is_on_the_map
from resp_kv.routing.execute.job cimport Job, make_job
from resp_kv.routing.pipeline.pipeline cimport Pipeline, check_slot, slot_in


cdef inline Job job_of(client, Pipeline pipeline, Command row, list args):
    cdef Job job = make_job(row, args, client.db, client.resp, client,
                            pipeline.levels(client.reads_one_replica))
    # WATCH may have seen a SET that only the leader has so far, and EXEC would not notice an older read.
    job.must_lock = row is not None and not row.is_write and bool(client.watched)
    if row is not None and job.is_serial():
        job.levels = levels_beside_serial(job, 1 if client.reads_one_replica else pipeline.read_level,
                                          pipeline.write_level)
    if row is not None and row.demand is not None:
        demand = row.demand(args)
        job.levels, job.anywhere = levels_with(demand, job.levels, row.is_write), demand.anywhere
        pipeline.named_level = job.levels.write if row.is_write else job.levels.read
    return job


cdef inline Levels levels_beside_serial(Job job, int read, int write):
    """A command that only reads, or only overwrites, keeps a level below a majority although the other one
    is SERIAL. `read` and `write` are those of the connection, which `Pipeline.levels` has raised then."""
    cdef Levels raised = job.levels
    if read != raised.read and job.is_read():
        return Levels(read, read, raised.read_timeout_ms, raised.write_timeout_ms, raised.flags)
    if write != raised.write and job.only_overwrites():
        return Levels(1, write, raised.read_timeout_ms, raised.write_timeout_ms, raised.flags)
    return raised


cdef inline Levels levels_with(demand, Levels usual, bint is_write):
    """Return the Levels of a command with a Demand (version_words.pyx). A read that names its level is not
    made serial by the write level of its connection."""
    write = demand.write or (usual.write if is_write else demand.read or usual.write)
    return Levels(demand.read or usual.read, write, demand.timeout_ms or usual.read_timeout_ms,
                  demand.timeout_ms or usual.write_timeout_ms, usual.flags)


cdef inline int check_map(Pipeline pipeline, list stored, bint is_write) except -1:
    """Raise CommandError MOVED unless a command with these stored keys is served here."""
    if not (pipeline.checked_slots and stored and is_on_the_map(stored)):
        return 0
    if are_together(stored):
        return check_slot(pipeline, slot_in(stored[0]), is_write)
    pipeline.redirection.check_order(pipeline.owner, {slot_in(key) for key in stored})
    return 0


cdef inline bint touches_others(Command row, list args) except -1:
    """Return whether a command may touch keys that it does not name."""
    return row.route == SCRIPT or row.route == SCAN or (row.route == SORT and has_pattern(args))


cdef inline int note_writes(Pipeline pipeline, list stored, int level) except -1:
    for key in stored:
        pipeline.note_write(key, level)
    return 0


cdef inline bint silent(client) except -1:
    """Whether CLIENT REPLY swallows the reply."""
    return client.reply_mode != "on"
