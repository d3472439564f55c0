"""KV.CONSISTENCY: how many replicas this connection waits for, until RESET or its end."""

from cluster.placement.keys import stored_key
from cluster.quorum import levels
from resp_kv.commands.table import arg, command
from resp_kv.config.choices import BadWords, Choices, choices_in
from resp_kv.errors import CommandError, SyntaxFault
from resp_kv.node.consistency import STRICT, consistency_of
from resp_kv.resp.values import OK


@command(
    "kv.consistency", arity=-1, flags="noscript no_multi loading stale fast", group="versions",
    acl_categories=("@fast", "@connection"),
    args=[
        arg("read-level", "string", "READ", flags=["optional"]),
        arg("write-level", "string", "WRITE", flags=["optional"]),
        arg("sloppy", "oneof", "SLOPPY", flags=["optional"], args=[
            arg("yes", "pure-token", "YES"), arg("no", "pure-token", "NO")]),
        arg("timeout-ms", "integer", "TIMEOUT", flags=["optional"]),
    ],
    summary="Shows or sets the consistency levels of this connection.",
)
def consistency(client, args):
    if client.node.traffic.replicated and client.node.cluster is None:
        raise CommandError("CLUSTERDOWN the cluster is not formed yet: see CLUSTER INFO")
    if len(args) == 1:
        return described(client, consistency_of(client))
    client.choices = checked_choices(client, args[1:]).over(client.choices or Choices())
    client.node.others.renew_consistency(client)
    return OK


def described(client, asked):
    return {
        "READ": levels.text_of(asked.read_level), "WRITE": levels.text_of(asked.write_level),
        "SLOPPY": "no" if asked.flags & STRICT or needs_replicas(client, asked) else "yes",
        "READ-TIMEOUT": asked.read_timeout_ms, "WRITE-TIMEOUT": asked.write_timeout_ms,
    }


def needs_replicas(client, asked):
    """Return whether the connection's database rules fallbacks out at both of its levels."""
    cluster, database = client.node.cluster, client.keyspace.database
    if cluster is None:
        return False
    roster = cluster.coordinator.roster
    plan = roster.plan_for(stored_key(database, b""))
    return all(roster.needs_replicas(plan, database, level, asked.flags)
               for level in (asked.read_level, asked.write_level))


def checked_choices(client, words):
    """Raises CommandError, so that either all words hold or none."""
    try:
        choices = choices_in([word.decode("ascii", "replace") for word in words])
        for code, writing in (choices.read, False), (choices.write, True):
            if code is not None:
                check_possible(client, code, writing)
    except BadWords:
        raise SyntaxFault() from None
    except ValueError as error:
        raise CommandError(f"ERR {error}") from None
    return choices


def check_possible(client, code, writing):
    """Raise BadLevel if no key has the replicas for a level."""
    if client.node.cluster is None:
        dc = client.node.config.get("node-dc")
        levels.need(code, (dc,), dc)
        return
    for plan in client.node.cluster.coordinator.roster.plans:
        try:
            plan.need_of(code, writing)
            return
        except levels.BadLevel as error:
            refusal = error
    raise refusal
