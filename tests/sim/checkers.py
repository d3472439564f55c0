"""What a Dynamo store owes its clients, demanded of a history. Each violation is one sentence.

N replicas; W and R are how many answers an operation asked for. `holders` is W, unless all of those may
have forgotten the write: by a lost disk, or with everysec by a power loss between the write and the sync that
covers it. A replica that may have forgotten is not read until it has caught up. Demanded is:

    found      a read sees every acknowledged write with R + holders > N that was acknowledged before
               the read began: among what it returns, or covered by something that it returns. After
               healing every key is read at ALL, so there it is demanded of every write that has
               a holder left
    order      a blind write that began after another one was acknowledged, quorums overlapping,
               replaces it: clocks that are off do not turn the order of writes round. A write
               that ended in TIMEOUT or NOQUORUM with acknowledgements may take effect at any time
    follows    a causal write to a majority that began after another write was acknowledged, quorums
               overlapping, has the greater dot: that write neither covers it nor is shown before it
    once       a SET that a read of a majority has shown is not stamped again afterwards (once.py)
    counted    a counter shows as many INCRs as it has seen, on whichever side of a cut, each once
    bags       a hash has each field that was added and not taken out, and none that was taken out; and counts
               what was added, on whichever side of a cut
    serial     what SERIAL commands have answered is what one after the other would have (linear.py)
    siblings   no version is returned together with one that has it in its past
    deadlines  a version that is read has the deadline that its own write gave it, or that an EXPIRE or
               PERSIST of just this dot did. Where `found` would be demanded of a write it is of an
               acknowledged annotation: that one is in force, or a later one, or of one moment one with a
               later deadline. When one was acknowledged before the other began, quorums overlapping, the
               other one is the later
    honesty    what was refused as "nothing was done" is never read; whatever is read was written; OK
               at W is not told before W replicas have taken it (or something that covers it), each on
               a physical server of its own: who stands in for two has it once
    answered   a node that runs on tells each client how its command ended
    accepted   in a steady time what has its quorum is accepted, and nothing else is; in calm weather an
               EXPIRE is, whatever overtakes it
    sole       with strict quorums, of two acknowledged INCRs of a key one has seen the other, whatever fails
    converged  after healing the replicas hold equal states: after one read of each key at ALL, or after
               anti-entropy alone, hints being lost. What a replica may purge counts as purged
    proved     anti-entropy proves every partition then, and what is deleted can be purged: a second
               judgement follows when it has been

What is deleted stays deleted. A tombstone, or a version past its deadline, is a version like any other
until it may have been purged; then a read may lack it, and what it covers, but never show what it covers.
So what an EXPIRE of something overwritten brings back is found, and what a PERSIST of something expired does:
its deadline is one that may be in force for as long as no acknowledged annotation has undone it in time.

Where fallbacks count, quorums overlap only while everybody sees the same members as down. There `found` is
demanded of the last reads, and both it and `order` in a `steady` time of a named scenario; OK at W says
that W physical servers have it, as replicas or as keepers of hints, of which one at least is a replica.
Where the number of copies changes, N, W and R are those of the first document: levels that meet there must
go on meeting. Only `honesty` counts by the fewest copies that there have been.

Not demanded: that R + W <= N sees anything; that concurrent blind writes keep an order; that a read at ONE
sees anything on a node which has not heard that it is no replica any more, since it asks nobody.
"""

from cluster.placement.keys import hint_key
from cluster.versions.head import shown
from cluster.versions.state import State
from tests.sim.clock import EPOCH_MS
from tests.sim.history import CLOCKS_US, NO, OK
from tests.sim.linear import is_linearizable, steps_of
from tests.sim.stored import state_of

COUNT = b"count"                # the field of a hash that counts the others (requests.py)
GROWTH_US = 2_000_000           # after that every coordinator has heard of what was written
SLOW_MS = 250                   # cold reads and slow messages may add up to so much


class Violation(AssertionError):
    def __init__(self, what, key, operations, at_us):
        self.what, self.key, self.operations, self.at_us = what, key, operations, at_us
        super().__init__(f"{what}: key {key.name}; " + "; ".join(map(repr, operations)))


def check_key(key):
    """Raise Violation if a read of this key shows what it must not. Each is judged once."""
    acknowledged = [w for w in key.writes if w.result == OK]
    reads, key.judged = key.reads[key.judged:], len(key.reads)
    check_follows(key, acknowledged)
    for read in reads:
        if read.result == OK:
            check_written(key, read)
            check_siblings(key, read)
            check_found(key, read, acknowledged)
            check_order(key, read, acknowledged)
            check_deadlines(key, read)
            check_counted(key, read)


def check_written(key, read):
    for dot, operation in read.siblings:
        if operation is None:
            raise Violation(f"read a version that nobody wrote, {dot}", key, [read], read.end_us)
        if operation.result == NO:
            raise Violation("read what was refused as not done", key, [read, operation], read.end_us)


def check_siblings(key, read):
    for one in read.siblings:
        for other in read.siblings:
            if one is not other and key.covers(one, other[0]):
                raise Violation("one sibling has another one in its past", key,
                                [read, one[1], other[1]], read.end_us)


def check_nothing(key, read, acknowledged):
    """That there is no value can be true only if something may have taken it away since. That includes a
    delete with an unknown outcome that was stamped after the value, as it does for other reads, and such
    an EXPIRE that was seen to end this very value."""
    unsure = [dot for one in key.writes if one.kind in ("DEL", "EXPIRE") and one.result not in (OK, NO)
              and one.start_us < read.end_us for dot in one.dots]
    for write in acknowledged:
        if any(dot > write.dot for dot in unsure) or any(
                one.result not in (OK, NO) and one.has_passed(read.end_us)
                for one in key.annotations_of(write)):
            continue
        if write.end_us < read.start_us and not write.tombstone and not write.deadline_ms and (
                promised(key, write, read)) and all(
                    other is write or other.result == NO or (other.end_us or 1 << 62) < write.start_us
                    for other in (*key.writes, *key.annotations)):
            raise Violation("an acknowledged value is said to be gone", key, [write, read], read.end_us)


def check_found(key, read, acknowledged):
    if read.shows_nothing:
        check_nothing(key, read, acknowledged)
        return
    surely = annotations_found(key, read)
    gone = [w for w in key.writes if w.may_be_gone(read.end_us, surely)]
    for write in acknowledged:
        if write.end_us >= read.start_us or not promised(key, write, read):
            continue
        if not any(operation is write or key.covers((dot, operation), write.dot)
                   for dot, operation in read.siblings) and not is_purged(key, write, read, gone):
            shown = [operation for _, operation in read.siblings]
            raise Violation("an acknowledged write is not found", key, [write, read, *shown],
                            read.end_us)


def promised(key, write, read):
    """Whether the read's quorum meets the write's."""
    if key.holders(write) + read.need <= key.options.replicas or (read.need == 1 and read.at_former_replica):
        return False
    options = key.options
    return not options.has_fallbacks or read.final or (options.is_steady(write) and options.is_steady(read))


def is_purged(key, write, read, gone):
    """Whether the write, or something that covers it, may have been purged; then nothing that this
    covers may be there. (What deletes the whole database is remembered longer than any other delete.)"""
    for one in gone:
        for dot in one.dots:
            if (one is write or key.covers((dot, one), write.dot)) and not any(
                    key.covers((dot, one), other) for other, shown in read.siblings if shown.kind != "FLUSH"):
                return True
    return False


def check_order(key, read, acknowledged):
    replicas = key.options.replicas
    for _, old in read.siblings:
        if old.result != OK or old.kind == "FLUSH":
            continue
        for write in acknowledged:
            if write.kind == "FLUSH" and old.tombstone:
                continue                   # nothing is there either way
            if (write is not old and write.blind and old.end_us < write.start_us
                    and write.end_us < read.start_us
                    and key.holders(old) + write.need > replicas
                    and promised(key, write, read) and (
                        not key.options.has_fallbacks
                        or (key.options.is_steady(old) and key.options.is_steady(write)))):
                raise Violation("an overwritten version is read", key, [old, write, read], read.end_us)


def check_follows(key, acknowledged):
    for write in acknowledged:
        if write.kind not in ("PUT", "BURY") or write.need < quorum_of(key):
            continue
        for old in acknowledged:
            if old.dot > write.dot and is_read_by(key, old, write):
                raise Violation("a causal write is stamped before an acknowledged one", key, [old, write],
                                write.end_us)


def annotations_found(key, read):
    """The annotations that were acknowledged where this read must see it."""
    return [one for one in key.annotations if one.result == OK and one.annotation
            and one.end_us < read.start_us and promised(key, one, read)]


def check_deadlines(key, read):
    surely = annotations_found(key, read)
    for dot, write in read.siblings:
        if dot not in read.deadlines:
            continue                       # another node was consulted, which tells the value alone
        deadline_ms, annotation = read.deadlines[dot]
        given = [one for one in [write, *key.annotations_of(write)]
                 if one.annotation == annotation and stored_deadline(one) == deadline_ms
                 and (one is write or one.dot == dot)]
        if not given:
            raise Violation(f"read a deadline that nobody set, {deadline_ms} at {annotation}", key,
                            [write, read], read.end_us)
        for later in surely:
            in_force = (annotation, deadline_ms) >= (later.annotation, stored_deadline(later))
            if later.dot == dot and (not in_force or any(
                    came_before(key, one, later) for one in given)):
                raise Violation("an acknowledged annotation is not in force", key,
                                [write, *given, later, read], read.end_us)


def stored_deadline(operation):
    return EPOCH_MS + operation.deadline_ms if operation.deadline_ms else 0


def came_before(key, one, later):
    """Whether the later annotation has seen this one."""
    return one.annotates and one is not later and one.result == OK and is_read_by(key, one, later)


def is_read_by(key, one, later):
    """Return whether an acknowledged write is found by the quorum read with which a later one begins."""
    options = key.options
    return (one.end_us < later.start_us and key.holders(one) + quorum_of(key) > options.replicas
            and (not options.has_fallbacks or (options.is_steady(one) and options.is_steady(later))))


def quorum_of(key):
    return key.options.replicas // 2 + 1


def check_counted(key, read):
    if key.mode != "counter" or any(write.kind != "INCR" for write in key.writes):
        return
    seen = key.past_of(read.siblings)
    counted = sum([any(seen.mask & key.bits[dot] for dot in write.dots) for write in key.writes])
    if int(read.shown or b"0") != counted:
        raise Violation(f"a counter shows {read.shown.decode()} after {counted} increments", key,
                        [read, *[operation for _, operation in read.siblings]], read.end_us)


def grew_beside(key, take, read):
    """Whether another coordinator, which had not heard of it, may have written the field anew: that counts as
    an add, and adds win."""
    if key.has_one_log and read.need >= quorum_of(key):
        return False
    return any(abs(grown_us - take.end_us) < GROWTH_US for grown_us in key.grown_us)


def check_bag(key):
    """Fields are added once, by one writer, and taken out by whoever has met them. A hash that grows is
    written anew at the level of that write: whoever reads fewer replicas may miss older fields."""
    adds = {write.item: write for write in key.writes if write.kind == "ADD"}
    takes = [write for write in key.writes if write.kind == "TAKE"]
    for read in [read for read in key.reads if read.result == OK]:
        items = set(read.items) - {COUNT}
        if any(item not in adds or adds[item].result == NO for item in items):
            raise Violation("a field that nobody has added", key, [read], read.end_us)
        perhaps = {take.item for take in takes if take.result != NO and take.start_us < read.end_us}
        surely = [add for add in adds.values()
                  if add.result == OK and add.end_us < read.start_us and promised(key, add, read)]
        if key.grown_us and 2 * read.need <= key.options.replicas:
            surely = []
        for add in surely:
            if add.item not in items and add.item not in perhaps:
                raise Violation("an added field is not found", key, [add, read], read.end_us)
        for take in takes:
            if (take.result == OK and take.reply == b"1" and take.end_us < read.start_us
                    and promised(key, take, read) and take.item in items
                    and not grew_beside(key, take, read)):
                raise Violation("a field is back that was taken out", key, [adds[take.item], take, read],
                                read.end_us)
        most = sum([add.result != NO and add.start_us < read.end_us for add in adds.values()])
        least = 0 if key.grown_us and not key.has_one_log else len(surely)     # a number is then set anew
        if not least <= int(read.items.get(COUNT, b"0")) <= most:
            raise Violation(f"{read.items.get(COUNT)} fields were counted, and {least} to {most} added",
                            key, [read], read.end_us)


def check_serial(key):
    steps = steps_of(key)
    if not is_linearizable(steps):
        while len(steps) > 1 and not is_linearizable(steps[:-1]):
            steps.pop()
        last_us = steps[-1][0]
        raise Violation("no order explains what was answered", key, [
            one for one in key.reads + key.writes if last_us - 1_500_000 < one.start_us <= last_us], last_us)


def unanswered(operations, machines):
    """Return the operations whose clients have given up although their nodes were running."""
    return [one for one in operations if one.text == "no answer" and (
        one.generation == machines[one.node].generation and machines[one.node].resumed_us < one.start_us)]


def check_answered(operations, machines):
    for operation in unanswered(operations, machines):
        late = "" if operation.late_us is None else (
            f", and answered only after {(operation.late_us - operation.start_us) // 1000} ms")
        raise Violation(f"a client was forgotten{late}", operation.key, [operation], operation.end_us)


def check_steady(key, options, servers):
    """While nobody comes or goes: what must be accepted, and what must not."""
    living = sum(machine.number not in options.down for machine in key.replicas)
    if options.sloppy and living:
        living = len({server for node, server in enumerate(servers) if node not in options.down})
    for operation in key.writes + key.reads + key.annotations:
        if not options.is_steady(operation) or operation.node in options.down or (
                operation.level != "QUORUM" or operation.timeout_ms < SLOW_MS):
            continue
        if operation.kind == "DEL" and "REFILLING" in (operation.text or "") and options.has_fallbacks:
            continue                       # it reads, and no fallback stands in for a replica that lives
        if operation.result == OK and living < operation.need:
            raise Violation("a minority accepted it", key, [operation], operation.end_us)
        if operation.result != OK and living >= operation.need:
            raise Violation("enough are there, and it is not accepted", key, [operation],
                            operation.end_us)


def check_alive(operation, seen, now_us):
    """What an EXPIRE or PERSIST has found to annotate had neither been deleted nor expired by every clock."""
    passed = seen.deadline_ms > 0 and (seen.deadline_ms - EPOCH_MS) * 1000 + CLOCKS_US < now_us
    if seen.tombstone or passed:
        raise Violation("something expired is annotated", operation.key, [operation], now_us)


def check_calm(key):
    """Where nothing fails an annotation is not refused because a write came in between."""
    for operation in key.annotations:
        if (operation.text or "").startswith("NOQUORUM"):
            raise Violation("nothing is wrong, and it is not accepted", key, [operation], operation.end_us)


def check_taken(key, operation, need, machines, at_us):
    """At the moment of an OK: count the servers that have it. Those that went down since the operation
    began get the benefit of the doubt."""
    taken = {machine.server for machine in key.all_holders if has_it(machine, key.stored, operation)}
    keepers = {keeper.server for keeper in machines if key.options.sloppy and any(
        has_it(keeper, hint_key(machine.number, key.stored), operation) for machine in key.all_holders)}
    if len(taken | keepers) < need or not taken:
        raise Violation(f"OK at {need} replicas, but only {len(taken)} servers have taken it"
                        + f", and {len(keepers - taken)} keep it for others" * key.options.sloppy,
                        key, [operation], at_us)


def has_it(machine, stored, operation):
    if machine.stopped_us >= operation.start_us:
        return True
    if machine.node is None:
        return False
    if operation.kind == "FLUSH" and any(one[1:] >= operation.dot for one in machine.node.replica.sweeps()):
        return True                        # a later write of the key need not name the sweep
    state = state_of(machine.node.record(stored))
    return state.covers(*operation.dot) and all(
        sibling.annotation >= operation.annotation for sibling in state.siblings
        if (sibling.hlc, sibling.actor) == operation.dot)


def check_converged(key, at_us):
    """What is below the highest line of a replica may be purged on each."""
    line_hlc = max(machine.node.line_of(key.stored) for machine in key.replicas)
    states = [unless_ripe(state_of(machine.node.record(key.stored)), line_hlc)
              for machine in key.replicas]
    if key.mode == "bag" or key.options.elements_max:      # each replica purges removals in its own time
        states = [{} if state.head is None else shown(state.head, 0) for state in states]
    else:                                                  # dots name the items, so their bytes come on top
        states = [(state, None if state.head is None else shown(state.head, 0)) for state in states]
    if any(state != states[0] for state in states):
        raise Violation("replicas differ after repair: " + " | ".join(map(repr, states)), key,
                        key.reads[-1:], at_us)


def unless_ripe(state, line_hlc):
    """Nothing, if the state is deleted or expired, all of it below the line."""
    for sibling in state.siblings:
        expired = 0 < sibling.expiry_word <= line_hlc >> 16
        is_deleted = sibling.tombstone and (state.head is not None or not sibling.is_marker)
        if max(sibling.hlc, sibling.annotation) >= line_hlc or not (is_deleted or expired):
            return state
    return State()


def check_counter(key):
    """Where nothing fails and all agree who coordinates, INCR is exact."""
    done = [w for w in key.writes if w.result == OK]
    perhaps = [w for w in key.writes if w.result not in (OK, NO)]
    numbers = [int(w.reply) for w in done]
    if len(set(numbers)) != len(numbers) or max(numbers, default=0) > len(done) + len(perhaps):
        raise Violation(f"a counter gave {sorted(numbers)}", key, done, 0)


def check_sole(key):
    """Two coordinators may run at once; but of two commands that did not see each other one is refused."""
    done = [w for w in key.writes if w.result == OK and w.kind == "INCR"]
    for number, one in enumerate(done):
        for other in done[number + 1:]:
            if (key.holders(one) + other.need > key.options.replicas
                    and not key.covers((other.dot, other), one.dot)
                    and not key.covers((one.dot, one), other.dot)):
                raise Violation("two increments were acknowledged that did not see each other", key,
                                [one, other], max(one.end_us, other.end_us))


def check_poisoned(world):
    """No clock was dragged further into the future than the permitted drift, and no proof reaches there."""
    for machine in world.machines:
        clock = machine.node.clock
        ahead_ms = (clock.last >> 16) - machine.wall_ms()
        if machine.number != world.options.fast_clock and ahead_ms > clock.drift_ms_max:
            raise Violation(f"the clock of node {machine.number} is {ahead_ms} ms ahead", world.keys[0],
                            [], world.loop.now_us)
        for part in machine.node.repairer.parts.values():
            if (part.verified_hlc >> 16) - machine.wall_ms() > clock.drift_ms_max:
                raise Violation(f"node {machine.number} has a proof of what is yet to be written",
                                world.keys[0], [], world.loop.now_us)
