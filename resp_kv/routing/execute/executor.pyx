"""What one node may have another run for it: commands with keys, nothing else.

A member sends whole commands to the coordinator of their keys, which runs them without a client. So there is
no password and no rule between them: whatever ran here would run for anybody who is, or has broken into, one
member. Hence what is looked at before anything runs:

    keys        every command has one at least; all are in the slot of the frame's key, or, those of a
                batch, in the slot of their command's first key
    without     in a whole database, scripts and FLUSHDB; inside a transaction, KEYLESS commands, which
                read no more than keys and clocks, or publish what any member may, and those that name no
                key by mistake; and FUNCTION commands, which change only a draft of the libraries
    levels      known ones; handlers find as many words as their row promises

Configuration, SHUTDOWN and the like are only for clients of the node itself. Other flushes and the
commands in member/peer_calls.py reach all nodes as frames of their own.
"""

import logging

from cluster.bus.wire cimport SHA_ONLY
from cluster.placement.keys cimport DATABASE_AT, RECEIPTS, SLOTS, unit_of
from resp_kv.commands.row cimport SCAN
from resp_kv.routing.execute.command_keys cimport are_together, is_in_whole
from resp_kv.routing.execute.decoding cimport decoded_job
from resp_kv.routing.execute.incoming cimport IncomingJob
from resp_kv.routing.execute.job cimport Job

from cluster.bus.wire import BadFrame
from cluster.errors import StoreError
from cluster.quorum.failure import Cause, Failure, refusal
from resp_kv.errors import CommandError
from resp_kv.routing.across.step_job import STEP_REQUEST, StepJob, decoded_step
from resp_kv.routing.blocking.arguments import pops
from resp_kv.routing.blocking.at_leader.jobs import WAIT_REQUEST, WaitJob
from resp_kv.routing.blocking.pop_job import POP_REQUEST, PopJob
from resp_kv.routing.execute.flush_visits import VISIT_REQUEST, FlushVisit
from resp_kv.routing.execute.plain_writes import PLAIN_WRITE_REQUEST, PlainWriteJob
from resp_kv.routing.execute.recovery import ReceiptQuery

log = logging.getLogger(__name__)

NO_REPLICA = refusal("CLUSTERDOWN this node holds no replica of the key", Cause.TRY_AGAIN)     # it has moved
UNKNOWN_SCRIPT = refusal("NOSCRIPT the leader of the key does not know the script", Cause.UNKNOWN_SCRIPT)


cdef int execute_incoming(router, IncomingCommand command) except -1:
    """Run a command of another node. One that makes no sense ends in an error and leaves the link open, since
    that carries the commands of other clients."""
    cdef IncomingJob incoming = IncomingJob.__new__(IncomingJob)
    cdef Job job
    try:
        if command.body[0] != c"*" and (service := router.services.get(command.body[:1])) is not None:
            service(command.body, (<object>command).answer, (<object>command).is_wanted)
            return 0
        if command.body.startswith(STEP_REQUEST):
            job = decoded_step(router, command)
        elif command.body.startswith(VISIT_REQUEST):
            job = FlushVisit.decoded(router.coordinator.sweeps, command)
        elif <unsigned char>command.key[DATABASE_AT] == RECEIPTS:
            job = ReceiptQuery.decoded(command)
        elif command.body.startswith(WAIT_REQUEST):
            job = WaitJob.decoded(router, command)
        elif command.body.startswith(POP_REQUEST):
            job = PopJob.decoded(router, command)
        elif command.body.startswith(PLAIN_WRITE_REQUEST):
            job = PlainWriteJob.decoded(router.node, command)
        else:
            job = decoded_job(router.node, command.key, command.body, command.flags, command.level,
                              command.timeout_ms)
        incoming.command = command
        incoming.prepare(router, job, None)
        job.unpack(incoming.node, incoming.coordinator.roster)
        check_job_keys(job, command.key)
        if command.number and job.row is not None and pops(job.row):
            job.taker = command.origin, command.number
        if incoming.coordinator.roster.plan_of(command.key).mine < 0:
            command.answer(None, NO_REPLICA)
        elif job.row is not None and job.row.route == SCAN and not is_in_whole(command.key):
            raise BadFrame("a scan as a command")
        elif not incoming.pin_scripts() and command.flags & SHA_ONLY:
            command.answer(None, UNKNOWN_SCRIPT)
        else:
            incoming.begin()
    except CommandError as error:
        command.answer(None, Failure(error.text, True))
    except StoreError as error:
        command.answer(None, error.text)
    except ValueError as error:
        command.answer(None, refusal(f"ERR internal error: the coordinator of this key was sent {error}"))
    except Exception:
        log.exception("a command from another node failed")
        router.node.others.note_fault()
        command.answer(None, "ERR internal error, see the coordinator's log")
    return 0


cdef int check_job_keys(Job job, bytes key) except -1:
    if type(job) is StepJob:               # it has checked the keys of each of its partitions
        return check_keys(job.stored[:1], key)
    if not job.is_batch or unit_of(key) >= SLOTS:
        return check_keys(job.stored, key)
    for stored in job.stored:
        if unit_of(stored) >= SLOTS:
            raise BadFrame("a batch with keys of a whole database and of another one")
    return check_keys(job.stored[:1], key)


cpdef int check_keys(list stored, key) except -1:
    """`stored` are the stored keys of a job, `key` is that of its frame. Raises BadFrame."""
    if not stored or stored[0] != key or not are_together(stored):
        raise BadFrame("a command whose keys are not those of its frame")
    return 0
