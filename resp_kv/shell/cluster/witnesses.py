"""A member whose store cannot be opened asks the other replicas whether they are whole.

It has no store, and so none of the parts of a node. It opens a link of its own to each of them, asks the
question of cluster/mending/replacement.py, and hangs up. It serves nobody while it waits.

A replica that has lost keys waits for this node, from which it can fetch nothing. So that one need not be
whole, as long as another replica of the partition is.
"""

import asyncio
import logging
import os
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from typing import Any

from cluster.mending.replacement import Place, questions_for
from cluster.placement.document import DOCUMENT_FILE, from_json
from cluster.repair.format import (
    ANSWER,
    COMPLETE,
    KNOWN,
    MENDING,
    QUESTION,
    Message,
    decode_message,
    encode_known,
)
from resp_kv.shell import supervisor
from resp_kv.shell.cluster.early_link import EarlyLink
from resp_kv.shell.cluster.handshake import Identity, Refusal
from resp_kv.shell.durable_file import read_file
from resp_kv.shell.identity import Identity as StoredIdentity

log = logging.getLogger("resp_kv.damage")

ANSWER_S, PAUSE_S = 3.0, 0.5


def await_whole_replicas(config: Any, tls: Any, damage: str) -> bool:
    """Return True when the other replicas have said that they are whole, or False at once if this node is no
    member, or has the only copy of something. Raises OSError, DocumentError and IdentityError."""
    directory = config.get("dir")
    if (text := read_file(os.path.join(directory, DOCUMENT_FILE))) is None:
        return False
    document, identity = from_json(text), StoredIdentity(directory)
    me = document.indices.get(identity.node_id)
    questions = questions_for(document.assignments, me, document.dead) if me in document.present else None
    if questions is None:
        return False
    awaited: list[str] = []
    while True:
        missing = []
        answers: dict[str, dict[Place, int]] = {}
        for member in dict.fromkeys(member for member, _ in questions):
            place = document.members[member]
            asked = [places for other, places in questions if other == member]
            own = Identity(document.cluster_id, identity.node_id, identity.generation, 0, place.node_id)
            address = f"{place.ip}:{place.port}"
            try:
                with ThreadPoolExecutor(1) as thread:      # the loop of a half-opened node must not turn
                    call = answers_of(place, asked, own, config, tls)
                    answers[address] = thread.submit(asyncio.run, call).result()
            except Refusal as refusal:
                missing.append(f"{address} refuses: {refusal}")
            except (OSError, ValueError):
                missing.append(f"{address} does not answer")
        missing += [f"{address} is not whole itself" for address in not_whole_enough(answers)]
        if not missing:
            log.error("%s. The other replicas are whole, so this node sets its data aside", damage)
            return True
        if missing != awaited:
            awaited = missing
            log.error("%s. This node waits until the other replicas are whole, and then sets its data "
                      "aside: %s. If they do not come back, see `resp-kv check %s --salvage`",
                      damage, "; ".join(missing), directory)
            supervisor.report_ready()      # the other replicas may be started only after this one
        time.sleep(PAUSE_S)


async def answers_of(place: Any, asked: list[list[Place]], own: Identity, config: Any,
                     tls: Any) -> dict[Place, int]:
    """Return the bits that a member gives for each partition. Raises OSError, ValueError and Refusal."""
    address, context = (place.ip, place.bus_port), tls.client if config.get("tls-cluster") else None
    reader, writer = await asyncio.wait_for(asyncio.open_connection(*address, ssl=context), ANSWER_S)
    with closing(writer):
        link = EarlyLink(reader, writer, address, opens=True)
        own = own._replace(clock_ms=time.time_ns() // 1_000_000)
        if (await asyncio.wait_for(link.greet(config, own), ANSWER_S)).node != place.node_id:
            raise Refusal("another node has its address")
        return {partition: bits for places in asked
                for partition, bits in zip(places, await ask(link, places), strict=True)}


async def ask(link: EarlyLink, places: list[Place]) -> bytes:
    link.send(QUESTION, Message(KNOWN, 0, *places[0], 0, 0, 0, encode_known(places)).encode())
    answer = decode_message(await asyncio.wait_for(link.receive_next(ANSWER), ANSWER_S))
    return bytes(len(places) if answer.complaint or not answer.content else answer.content)


def not_whole_enough(answers: dict[str, dict[Place, int]]) -> list[str]:
    """Return the addresses of those that this node has to wait for."""
    whole = {partition for some in answers.values() for partition, bits in some.items() if bits & COMPLETE}
    return [address for address, some in answers.items()
            if not (some.keys() <= whole and all(bits & (COMPLETE | MENDING) for bits in some.values()))]
