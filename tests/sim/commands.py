"""A client's command at the node that it is connected to: through the real coordinator and executions.

    GET  SET  DEL            plain: a quorum read, a blind write
    FLUSH                    a sweep of the whole database (FLUSHALL)
    PUT  BURY                KV.SET and KV.DEL with the context of an earlier read: a causal write
    INCR                     read-modify-write
    ADD  TAKE                HSET of a new field, which also counts one more in the field COUNT; HDEL. A GET
                             of such a key is HGETALL, where these run
    SEE  STORE  SWAP         GET, SET and GETSET at level SERIAL
    EXPIRE  PERSIST          annotate the dot that they see; EXPIRE with a time in the past is a causal delete

What reads and writes runs at the preferred coordinator, like every such command; the shell's way
there is `Coordinator.execute`. Only the reply's encoding is the simulation's own.
"""

from types import SimpleNamespace

from cluster.atomic.execution import Execution, Levels
from cluster.atomic.view import KeyspaceView
from cluster.collections.hash import Hash
from cluster.quorum import levels
from cluster.requests.request import Sink
from cluster.versions.state import State, from_record, winner
from cluster.versions.told import written_context
from resp_kv.commands.keys import expiry
from tests.sim.checkers import check_alive
from tests.sim.clock import EPOCH_MS
from tests.sim.elements import commands as elements
from tests.sim.history import NO, OK, UNKNOWN

CODES = {"ONE": 1, "TWO": 2, "QUORUM": levels.QUORUM, "ALL": levels.ALL, "SERIAL": levels.SERIAL}
LOCAL = SimpleNamespace(database=0)
COUNT = b"count"
CHASED_US = 2_000_000           # for so long a command follows its key from node to node


class Reply(Sink):
    """Waits for a plain command."""

    ended = False

    def __init__(self, node, operation):
        self.node, self.operation = node, operation

    def finished(self, request):
        self.ended = True
        if not request.succeeded:
            outcome = failure(request.text)
        elif self.operation.writes:
            outcome = OK, None, None
        else:
            outcome = OK, None, State() if not request.found else from_record(
                request.hlc, request.actor, request.deadline_ms, request.annotation,
                request.tombstone, request.value)
        if self.operation.writes:
            self.operation.stamped(request.hlc, request.actor)
        self.node.reply(self.operation, outcome)


class Consulted(Sink):
    """Waits for what GET shows by another node's account."""

    def __init__(self, node, operation):
        self.node, self.operation = node, operation

    def took(self, value):
        self.node.reply(self.operation, (OK, None, Shown(value)))

    def read(self):
        read(self.node, self.operation)


class Shown:
    """A value, or None, of a key that has one version at most."""

    def __init__(self, value):
        self.value = value


class RemoteReply(Sink):
    """Waits for a command that another node runs."""

    def __init__(self, node, operation):
        self.node, self.operation = node, operation

    def finished(self, request):
        if request.was_moved:
            run_somewhere(self.node, self.operation, CODES[self.operation.level])
        elif not request.succeeded:
            self.node.reply(self.operation, failure(request.text))
        elif request.value.startswith(b"-"):
            self.node.reply(self.operation, failure(request.value[1:].decode()))
        else:
            self.node.reply(self.operation, (OK, None, request.value[1:]))


def failure(text):
    """(result, text, None): whether it certainly did not happen, as far as the client is told."""
    ambiguous = text is None or text.startswith("TIMEOUT") or "may still take effect" in text
    return UNKNOWN if ambiguous else NO, text, None


def begin(node, operation):
    key, code = operation.key, CODES[operation.level]
    if operation.kind == "GET" and key.mode not in ("bag", *elements.MODES):
        (get if key.mode in ("single", "plain") else read)(node, operation)
    elif operation.blind:
        sink = Reply(node, operation)
        deadline_ms = EPOCH_MS + operation.deadline_ms if operation.deadline_ms else 0
        if operation.kind == "FLUSH":
            node.coordinator.sweep(0, sink, operation.timeout_ms)
        else:
            node.coordinator.write(key.stored, operation.value, deadline_ms, operation.tombstone, code,
                                   operation.timeout_ms, 0, sink)
        if not sink.ended:
            request = next(reversed(node.coordinator.requests.pending.values()))
            node.writing[operation] = request
    else:
        run_somewhere(node, operation, code)


def get(node, operation):
    """In the server's order: alone by a lease, else from the key's coordinator, else from a quorum."""
    stored, code = operation.key.stored, node.world.read_level(operation, CODES[operation.level])
    state = node.coordinator.alone(stored, code, False)
    if state is not None:
        node.reply(operation, (OK, None, state))
    elif not node.coordinator.consult(stored, code, operation.timeout_ms, Consulted(node, operation)):
        read(node, operation)


def read(node, operation):
    node.coordinator.read(operation.key.stored, node.world.read_level(operation, CODES[operation.level]),
                          operation.timeout_ms, Reply(node, operation))


def run_somewhere(node, operation, code, member=-1):
    coordinator, key = node.coordinator, operation.key
    if member < 0:
        member = coordinator.remote.choose(coordinator.roster.plan_for(key.stored), code)
    if member < 0 or node.world.loop.now_us - max(operation.start_us, node.machine.resumed_us) > CHASED_US:
        node.reply(operation, (NO, "CLUSTERDOWN", None))
    elif member == node.number:
        execute(node, operation, lambda reply, error: node.reply(
            operation, failure(error) if error is not None else (OK, None, reply)),
                lambda leader: run_somewhere(node, operation, code, leader))
    elif not coordinator.execute(member, key.stored, b"%d" % operation.number, code,
                                 operation.timeout_ms, 0, RemoteReply(node, operation)):
        node.reply(operation, (NO, "CLUSTERDOWN", None))


def execute_for(node, link, request_id, header, body):
    operation = node.world.operations[int(body)]

    def done(reply, error):
        text = b"-" + error.encode() if error is not None else b"+" + reply
        node.coordinator.executed(link, request_id, text)

    def moved(leader):
        if leader < 0:
            node.coordinator.executed(link, request_id, b"-MOVED", moved=True)
        else:
            node.coordinator.remote.relay(leader, link, request_id, header, operation.key.stored, body)

    execute(node, operation, done, moved)


def execute(node, operation, done, moved):
    """`moved(leader or -1)` is called instead of `done` where another node runs the commands of the key."""
    def ended(reply, error):
        if execution.moved or execution.leader_member >= 0:
            moved(execution.leader_member)
        else:
            done(reply, error)

    code = CODES[operation.level]
    is_logged = operation.kind not in ("PUT", "BURY") and node.world.canary.is_logged
    leader = node.whole.logs.leader_for(node.coordinator.roster.plan_for(operation.key.stored), code,
                                        code != levels.SERIAL) if is_logged else None
    asked = Levels(levels.QUORUM if operation.writes else code, code,
                   operation.timeout_ms, operation.timeout_ms)
    execution = Execution(node.coordinator, node.locks, [operation.key.stored],
                          lambda view: run(operation, view, node.world), asked, ended,
                          pair_bytes_max=10_000, siblings_max=100, leader=leader)
    execution.start()


def run(operation, view, world):
    """The handler. It may be run several times; only the last run can take effect."""
    operation.take_back()
    keyspace, name = KeyspaceView(view, LOCAL), operation.key.name.encode()
    if operation.key.mode in elements.MODES:
        return elements.run(operation, world.canary.keyspace(keyspace))
    if operation.annotates:
        return annotate(operation, view, world, name)
    if operation.kind == "GET":
        return b" ".join([b"=".join(pair) for pair in keyspace.collection(name, Hash).items()])
    if operation.level == "SERIAL":
        return do_serial(operation, keyspace, name)
    if operation.item is not None:
        return change(operation, keyspace, world, name)
    state = keyspace.state(name)
    if operation.kind == "INCR":
        operation.past = operation.key.past_of(siblings_of(operation.key, state))
        found = keyspace.get(name)
        number = int(found.value) + 1 if found is not None else 1
        keyspace.put(name, b"%d" % number, adds=world.canary.adds)
        state, reply = view.state(operation.key.stored), b"%d" % number
    else:
        parsed, state = keyspace.put_with_context(name, operation.value, operation.context,
                                                  tombstone=operation.tombstone)
        reply = written_context(parsed, state)
    first = winner(state)
    operation.stamped(first.hlc, first.actor)
    return reply


def do_serial(operation, keyspace, name):
    """GET, SET and GETSET."""
    found = keyspace.get(name) if operation.kind != "STORE" else None
    if operation.writes:
        keyspace.put(name, operation.value)
        first = winner(keyspace.view.state(operation.key.stored))
        operation.stamped(first.hlc, first.actor)
    return found.value if found is not None else b""


def change(operation, keyspace, world, name):
    """HSET with HINCRBY, or HDEL; how many fields are new or gone."""
    found = keyspace.collection(name, Hash)
    if operation.kind == "ADD":
        changed = found.set(operation.item, b"here")
        found.set(COUNT, b"%d" % (1 + int(found.get(COUNT) or b"0")), True)
    else:
        changed = found.remove(operation.item)
    if changed:
        before = keyspace.view.state(operation.key.stored).head
        (keyspace.keep if world.canary.merges else keyspace.replace)(name, found)
        after = keyspace.view.state(operation.key.stored).head
        if after.spread > (before.spread if before is not None else 0):
            operation.key.grown_us.append(world.loop.now_us)
    return b"%d" % changed


def annotate(operation, view, world, name):
    """PEXPIREAT or PERSIST as the server has them; notes the dot that was annotated, or that of a delete."""
    keyspace = world.canary.keyspace(KeyspaceView(view, LOCAL))
    key, seen = operation.key, keyspace.state(name)
    client = SimpleNamespace(keyspace=keyspace, node=SimpleNamespace(now_ms=view.clock.now_ms))
    if operation.kind == "PERSIST":
        reply = expiry.persist(client, [b"PERSIST", name])
    else:
        reply = expiry.pexpireat(
            client, [b"PEXPIREAT", name, b"%d" % (EPOCH_MS + operation.deadline_ms)])
    if not reply:
        return b"0"
    check_alive(operation, winner(seen), world.loop.now_us)
    first = winner(view.state(key.stored))
    if first.tombstone:
        operation.tombstone, operation.deadline_ms = True, 0
        operation.past = key.past_of(siblings_of(key, seen))
        key.writes.append(operation)
        operation.stamped(first.hlc, first.actor)
    elif (first.hlc, first.actor) in [(sibling.hlc, sibling.actor) for sibling in seen.siblings]:
        key.annotate((first.hlc, first.actor), operation, view.clock.last)
    return b"1"


def siblings_of(key, state):
    """[(dot, Operation or None)]: whose versions these are."""
    found = []
    if isinstance(state, Shown) and state.value is None:
        return []
    if isinstance(state, Shown):
        number = number_in(state.value)
        owner = next((write for write in key.writes if write.number == number), None)
        return [(owner.dot if owner else None, owner)]
    for sibling in state.siblings:
        dot = sibling.hlc, sibling.actor
        owner = key.owners.get(dot)
        if owner is None:
            number = number_in(sibling.value)
            owner = next((w for w in key.writes if w.number == number), None)
            key.stamped(dot, owner)
        found.append((dot, owner))
    return found


def number_in(value):
    parts = value.split(b":")
    return int(parts[1]) if len(parts) > 2 and parts[1].isdigit() else None
