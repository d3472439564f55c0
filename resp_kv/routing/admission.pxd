# The steps that every command and transaction of a client takes before it is routed.

from resp_kv.commands.row cimport SCAN, SCRIPT, SORT, Command
from resp_kv.routing.execute.command_keys cimport are_together, has_pattern, is_on_the_map
from resp_kv.routing.execute.job cimport Job, make_job
from resp_kv.routing.pipeline.pipeline cimport Pipeline, check_slot, slot_in


cdef inline Job job_of(client, Pipeline pipeline, Command row, list args):
    cdef Job job = make_job(row, args, client.db, client.resp, client,
                            pipeline.levels(client.reads_one_replica))
    # WATCH may have seen a SET that only the leader has so far, and EXEC would not notice an older read.
    job.must_lock = row is not None and not row.is_write and bool(client.watched)
    if row is not None and row.demand is not None:
        demand = row.demand(args)
        job.levels, job.anywhere = demand.over(job.levels), demand.anywhere
        pipeline.named_level = job.levels.write if row.is_write else job.levels.read
    return job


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
