"""Sets of strings. A set that has lost its last member is gone."""

from cluster.collections.set import Set
from resp_kv.commands import elements
from resp_kv.commands.limits import check_pair
from resp_kv.commands.table import KEY, arg, family
from resp_kv.errors import SyntaxFault
from resp_kv.resp.values import SetOf

set_command = family("set", "@set", since="1.0.0")

MEMBER = arg("member", "string")
MEMBERS = arg("member", "string", flags=["multiple"])
PER_MEMBER = "O(N), N the number of members"


def read(client, args, members=None):
    """The set. Who is about some members alone names them."""
    return client.keyspace.collection(args[1], Set, members)


@set_command("sadd", arity=-3, flags="write denyoom fast", args=[KEY, MEMBERS],
             complexity=PER_MEMBER, history=(("2.4.0", "several members"),),
             summary="Adds members to a set and tells how many are new.")
def sadd(client, args):
    set_ = read(client, args, args[2:])
    for member in args[2:]:
        check_pair(client, args[1], len(member))
    added = sum([set_.add(member) for member in args[2:]])
    if added:
        client.keyspace.keep(args[1], set_)
    return added


@set_command("srem", arity=-3, flags="write fast", args=[KEY, MEMBERS],
             complexity=PER_MEMBER, history=(("2.4.0", "several members"),),
             summary="Removes members from a set and tells how many there were.")
def srem(client, args):
    set_ = read(client, args, args[2:])
    removed = sum([set_.remove(member) for member in args[2:]])
    if removed:
        client.keyspace.keep(args[1], set_)
    return removed


@set_command("sismember", arity=3, flags="readonly fast", args=[KEY, MEMBER],
             summary="Tells whether a set has a member.")
def sismember(client, args):
    return int(args[2] in read(client, args, args[2:]))


@set_command("smismember", arity=-3, flags="readonly fast", since="6.2.0", args=[KEY, MEMBERS],
             complexity=PER_MEMBER, summary="Tells of each of several members whether a set has it.")
def smismember(client, args):
    set_ = read(client, args, args[2:])
    return [int(member in set_) for member in args[2:]]


@set_command("scard", arity=2, flags="readonly fast", args=[KEY],
             summary="Counts the members of a set.")
def scard(client, args):
    return len(read(client, args))


@set_command("smembers", arity=2, flags="readonly", args=[KEY], complexity=PER_MEMBER,
             tips=("nondeterministic_output_order",), summary="Lists the members of a set.")
def smembers(client, args):
    return SetOf(read(client, args).members())


@set_command("sscan", arity=-3, flags="readonly", since="2.8.0", args=elements.SCANNING,
             tips=("nondeterministic_output",),
             complexity="O(1) for a call, O(N) for a whole walk over N members",
             summary="Walks over the members of a set, some at each call.")
def sscan(client, args):
    return list(elements.scan(client, args, Set))


@set_command("spop", arity=-2, flags="write fast", complexity="O(N), N the number of members it takes",
             args=[KEY, arg("count", "integer", flags=["optional"], since="3.2.0")],
             tips=("nondeterministic_output",), history=(("3.2.0", "a count"),),
             summary="Takes random members from a set.")
def spop(client, args):
    if len(args) > 3:
        raise SyntaxFault()
    count = elements.positive(args[2]) if len(args) == 3 else None
    set_ = read(client, args)
    if count == 0 or not len(set_):
        return None if count is None else SetOf([])
    elements.repeat_draws(client, count or 1)
    popped = elements.draw(set_, count or 1)
    for member in popped:
        set_.remove(member)
    client.keyspace.keep(args[1], set_)
    return popped[0] if count is None else SetOf(popped)


@set_command("srandmember", arity=-2, flags="readonly", complexity="O(N), N the number of members it gives",
             args=[KEY, arg("count", "integer", flags=["optional"], since="2.6.0")],
             tips=("nondeterministic_output",), history=(("2.6.0", "a count"),),
             summary="Gives random members of a set.")
def srandmember(client, args):
    if len(args) > 3:
        raise SyntaxFault()
    count = elements.draw_count(args[2]) if len(args) == 3 else None
    set_ = read(client, args)
    if count is None:
        return elements.draw_one(set_) if len(set_) else None
    return elements.draw(set_, count)


@set_command("smove", arity=4, flags="write fast", keys=(1, 2, 1),
             args=[arg("source", "key", key_spec=0), arg("destination", "key", key_spec=1), MEMBER],
             summary="Moves a member from one set to another.")
def smove(client, args):
    source, target, member = args[1:]
    client.keyspace.need([source, target])
    giving = client.keyspace.collection(source, Set, [member])
    if not giving:
        return 0
    taking = client.keyspace.collection(target, Set, [member])
    if source == target:
        return int(member in giving)
    if member not in giving:
        return 0
    check_pair(client, target, len(member))
    giving.remove(member)
    if taking.add(member):
        client.keyspace.keep(target, taking)
    client.keyspace.keep(source, giving)
    return 1
