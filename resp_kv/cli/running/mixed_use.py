"""What `resp-kv doctor` says about a whole database that is written through more than one commit log.

Such a database has one log over all replicas, and one in each data centre for the LOCAL levels. Use of both
kinds is a finding, since the clients at QUORUM then lose their guarantees. Local logs alone give a
recommendation, as they suit caches. So do the configured levels, which may be meant for other databases.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from cluster.quorum.levels import LOCAL, code_of, is_majority, text_of
from resp_kv.cli.asking import Connection
from resp_kv.cli.running.advice import ASK_S
from resp_kv.cli.running.one_redis import Nodes
from resp_kv.cli.running.status import Sight
from resp_kv.config.choices import UserChoices

LATELY_MINUTES = 10
HARM = "two clients can get the same lock, job or number"
REMEDY = ("Let all writers of a database use QUORUM (write-consistency, user-consistency or KV.CONSISTENCY), "
          "or give the local writers of each data centre a database of their own")

Writers = dict[str | None, list[str]]      # by the data centre of their log; None is that over all replicas


class Witness(NamedTuple):
    """One node, with its rows of KV.LEADERS by database."""

    address: str
    dc: str
    settings: Mapping[str, str]
    rows: Mapping[int, Mapping[str, Any]]


def of_mixed_use(sight: Sight, nodes: Nodes) -> tuple[list[str], list[str]]:
    """Return findings and recommendations. Raises Failure."""
    dcs = {address: member.get("dc", "") for address, member in sight.members.items()}
    if len(set(dcs.values())) < 2:
        return [], []
    witnesses = []
    for node in nodes:
        address = node["address"]
        if address in dcs and "cluster_dc" in sight.told[address]:
            with Connection(address, sight.adviser.password, ASK_S) as connection:
                rows = {row["database"]: row for row in connection.ask("KV.LEADERS")
                        if len(set(map(dcs.get, row.get("replicas", ())))) > 1}
            witnesses.append(Witness(address, dcs[address], node["settings"], rows))
    return of_witnesses(witnesses)


def of_witnesses(witnesses: Sequence[Witness]) -> tuple[list[str], list[str]]:
    """Their rows are those of the whole databases with copies in several data centres."""
    rows = {database: row for witness in witnesses for database, row in witness.rows.items()}
    if not rows:
        return [], []
    findings: list[str] = []
    remarks: list[str] = []
    for database in sorted(rows):
        if len(writers := recent_writers(witnesses, database)) > 1:
            (findings if None in writers else remarks).append(
                f"database {database} is in mixed use, so it is not one Redis: {HARM}. In the last "
                f"{LATELY_MINUTES} minutes it was written through {described(writers)}. {REMEDY}")
    databases = f"database{'s' * (len(rows) > 1)} {', '.join(map(str, sorted(rows)))}"
    if len(writers := configured_writers(witnesses, max(len(row["replicas"]) for row in rows.values()))) > 1:
        remarks.append(f"the configured levels allow mixed use of {databases}, in which {HARM}. They write "
                       f"through {described(writers)}. {REMEDY}")
    return findings, remarks


def recent_writers(witnesses: Sequence[Witness], database: int) -> Writers:
    writers: Writers = {}
    for witness in witnesses:
        for log, field in (None, "majority-write-age-ms"), (witness.dc, "local-write-age-ms"):
            if 0 <= witness.rows.get(database, {}).get(field, -1) < LATELY_MINUTES * 60_000:
                writers.setdefault(log, []).append(f"clients of {witness.address}")
    return writers


def configured_writers(witnesses: Sequence[Witness], copies: int) -> Writers:
    writers: Writers = {}
    for witness in witnesses:
        for setting, level in write_levels(witness.settings):
            if level in LOCAL or is_majority(level, copies):
                log = witness.dc if level in LOCAL else None
                writers.setdefault(log, []).append(f"{setting} {text_of(level)}")
    return writers


def write_levels(settings: Mapping[str, str]) -> Iterator[tuple[str, int]]:
    """Yield each write level of a node, after the words that set it."""
    yield "write-consistency", code_of(settings["write-consistency"], writing=True)
    for user, choices in UserChoices().parse_text(settings.get("user-consistency", ""), None).items():
        if choices.write:
            yield f"user-consistency {user} WRITE", choices.write


def described(writers: Writers) -> str:
    logs = {dc: "the log over all replicas" if dc is None else f"the local log of {dc}" for dc in writers}
    return " and ".join(f"{logs[dc]} ({', '.join(dict.fromkeys(some))})" for dc, some in writers.items())
