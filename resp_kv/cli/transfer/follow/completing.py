"""Completing the transactions that an earlier process has left in the journal, without the source."""

from collections.abc import Callable

from resp_kv.cli.output import warn
from resp_kv.cli.transfer.follow.applying import Applier
from resp_kv.cli.transfer.follow.errors import Resync
from resp_kv.cli.transfer.follow.scope import Scope
from resp_kv.cli.transfer.follow.source.link import Feed
from resp_kv.cli.transfer.follow.source.stream import Stream
from resp_kv.cli.transfer.follow.steps import Steps
from resp_kv.cli.transfer.follow.target.databases import Databases
from resp_kv.cli.transfer.follow.target.journal import Header
from resp_kv.cli.transfer.follow.target.lease import Phase


def complete_journal(target: Databases, check_stop: Callable[[], None]) -> None:
    """Raises Unfit if the target refuses the rest. If it is unknown, the target needs a new snapshot."""
    def pulse() -> None:
        check_stop()
        target.lease.keep()

    state, header = target.lease.state, target.journal.header
    if header is None or state.phase != Phase.FOLLOWING:
        return
    numbers = {pair[0]: pair[1] for pair in state.databases}
    scope = Scope(target.nodes.server, numbers, has_chosen=True, is_all=len(numbers) > 1)
    steps = Steps(scope, target, pulse)
    try:
        replay(header, steps)
    except Resync as reason:
        warn(f"the last transaction cannot be completed: {reason}")
        target.lanes.discard()
        target.journal.close()
        steps.forget_position()


def replay(header: Header, steps: Steps) -> None:
    target = steps.target
    if (transactions := target.journal.read(header)) is None:
        raise Resync("its copy has been deleted")
    target.load_indexes()
    replid, offset, database = target.lease.state.positions[header.shard]
    stream = Stream(header.shard, Feed(replid, offset, offset, offset), offset, database)
    rests = [[entry for entry in entries if entry.start >= offset] for entries in transactions]
    Applier(None, stream, steps, header.ahead_ms).apply(list(filter(None, rests)))
    last = transactions[-1][-1]
    target.journal.close()
    steps.checkpoint(stream, last.end, last.database)
