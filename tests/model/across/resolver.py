"""Ends the parts that their coordinator has left open. It may be wrong about that, and never commits."""

from tests.model.across import steps
from tests.model.across.records import ABORTED, COMMITTED

PATIENCE_TICKS = 50


def sweep(partition):
    world = partition.world
    earlier = {}
    while not world.has("no_resolver"):
        yield PATIENCE_TICKS * world.random.uniform(1, 1.2)
        attempts = {part.attempt.number: part.attempt for part in partition.parts.values() if part.is_open}
        for number, attempt in attempts.items():
            if number in earlier and world.now > partition.away_until:
                world.spawn(resolve(partition, attempt))
        earlier = attempts


def resolve(partition, attempt):
    world = partition.world
    if not world.has("node_is_not_asked") and (yield from is_running(world, attempt)):
        return
    due = world.now + 4 * PATIENCE_TICKS
    judge = partition.index if world.has("time_out_releases") else attempt.home
    home = yield from world.ask(judge, due, steps.finish, attempt, ABORTED)
    if home is None:
        return
    outcome = COMMITTED if home.state == COMMITTED else ABORTED
    world.counts[f"attempts resolved as {outcome}"] += 1
    indexes = attempt.others if home.before else [partition.index]     # a void home lists no partitions
    parts = yield from world.ask_all(indexes, due, steps.finish, attempt, outcome, home.time)
    if outcome == COMMITTED and (all(parts.values()) or world.has("close_needs_no_answers")):
        yield from world.ask(attempt.home, world.now + PATIENCE_TICKS, steps.close, attempt)


def is_running(world, attempt):
    """Ask the attempt's node. Silence counts as no."""
    yield world.delay()
    answer = attempt.number in attempt.node.running and not world.fails()
    yield world.delay()
    return answer
