"""Sets of strings. A set that has lost its last member is gone. Compiled bodies: bodies.pyx."""

from cluster.collections.set import Set
from cluster.storage.limits import check_collection_key
from resp_kv.commands import elements
from resp_kv.commands.limits import check_pair
from resp_kv.commands.sets import bodies
from resp_kv.commands.table import KEY, arg, family

set_command = family("set", "@set", since="1.0.0")

MEMBER = arg("member", "string")
MEMBERS = arg("member", "string", flags=["multiple"])
PER_MEMBER = "O(N), N the number of members"

set_command("sadd", body=bodies.SADD, arity=-3, flags="write denyoom fast", args=[KEY, MEMBERS],
            complexity=PER_MEMBER, history=(("2.4.0", "several members"),),
            summary="Adds members to a set and tells how many are new.")

set_command("srem", body=bodies.SREM, arity=-3, flags="write fast", args=[KEY, MEMBERS],
            complexity=PER_MEMBER, history=(("2.4.0", "several members"),),
            summary="Removes members from a set and tells how many there were.")

set_command("sismember", body=bodies.SISMEMBER, arity=3, flags="readonly fast", args=[KEY, MEMBER],
            summary="Tells whether a set has a member.")

set_command("smismember", body=bodies.SMISMEMBER, arity=-3, flags="readonly fast", since="6.2.0",
            args=[KEY, MEMBERS], complexity=PER_MEMBER,
            summary="Tells of each of several members whether a set has it.")

set_command("scard", body=bodies.SCARD, arity=2, flags="readonly fast", args=[KEY],
            summary="Counts the members of a set.")

set_command("smembers", body=bodies.SMEMBERS, arity=2, flags="readonly", args=[KEY], complexity=PER_MEMBER,
            tips=("nondeterministic_output_order",), summary="Lists the members of a set.")


@set_command("sscan", arity=-3, flags="readonly", since="2.8.0", args=elements.SCANNING,
             tips=("nondeterministic_output",),
             complexity="O(1) for a call, O(N) for a full scan of N members",
             summary="Walks over the members of a set, some at each call.")
def sscan(client, args):
    return list(elements.scan(client, args, Set))


set_command("spop", body=bodies.SPOP, arity=-2, flags="write fast",
            complexity="O(N), N the number of members it takes",
            args=[KEY, arg("count", "integer", flags=["optional"], since="3.2.0")],
            tips=("nondeterministic_output",), history=(("3.2.0", "a count"),),
            summary="Takes random members from a set.")

set_command("srandmember", body=bodies.SRANDMEMBER, arity=-2, flags="readonly",
            complexity="O(N), N the number of members it gives",
            args=[KEY, arg("count", "integer", flags=["optional"], since="2.6.0")],
            tips=("nondeterministic_output",), history=(("2.6.0", "a count"),),
            summary="Gives random members of a set.")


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
    check_collection_key(len(target))
    check_pair(client, target, len(member))
    giving.remove(member)
    if taking.add(member):
        client.keyspace.keep(target, taking)
    client.keyspace.keep(source, giving)
    return 1
