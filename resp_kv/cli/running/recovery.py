"""`resp-kv cluster recover`: a topology document that no majority has decided, for one stopped node."""

import json
from pathlib import Path

from cluster.placement.document import DOCUMENT_FILE, Document, from_json
from cluster.topology.changes import Refused, recovered
from resp_kv.cli.asking import Connection, NoAnswer, Unsupported
from resp_kv.cli.failure import Failure, Rejected, as_failure
from resp_kv.cli.files.data_folders import unused
from resp_kv.cli.output import tell
from resp_kv.resp.info import fields_of_info
from resp_kv.shell.durable_file import read_file, replace_file
from resp_kv.shell.identity import FILE as IDENTITY_FILE

ASK_S = 2.0
WARNING = (
    "Acknowledged writes may be lost, and half a transaction may remain: the survivors may have been behind "
    "the dead nodes, and nothing can tell by how much. Check the data against a backup or your application's "
    "records, and add nodes until every key has all its copies again")


def recover(directory: Path, dead: list[str], password: str, as_json: bool) -> None:
    """Declare the members at these addresses dead. A repeat changes nothing. Raises Failure."""
    path = directory / DOCUMENT_FILE
    with as_failure(OSError, ValueError, Refused, prefix=f"{path}: "), unused(directory):
        document = from_json(path.read_bytes())
        places = {address_of(document, number): number for number in document.present}
        if unknown := [address for address in dead if address not in places]:
            raise Failure(f"{unknown[0]} is not a member; the members are {', '.join(places)}")
        numbers = [places[address] for address in dead]
        if not set(numbers) <= set(document.dead):
            following = recovered(document, numbers)
            for number in numbers:
                check_dead(directory, document, number, password)
            replace_file(str(path), following.json)
            document = following
    voters = [address for address, number in places.items() if number in dict(document.voters)]
    tell(as_json, {"epoch": document.epoch, "voters": voters, "warning": WARNING},
         f"epoch {document.epoch}: {', '.join(voters)} decide now. Start this node; the others hear of it "
         f"from it\n! {WARNING}")


def check_dead(directory: Path, document: Document, number: int, password: str) -> None:
    """Raise Failure if the member is the node of this folder, or answers at its address."""
    address, node_id = address_of(document, number), document.members[number].node_id
    if json.loads(read_file(directory / IDENTITY_FILE) or b"{}").get("node_id") == node_id:
        raise Failure(f"{address} is this folder's own node: name the folder of a node that has survived")
    if id_at(address, password) == node_id:
        raise Failure(f"{address} is running, and would form a second cluster. Nothing was changed. Leave it "
                      "out of --dead, or stop it for good first")


def id_at(address: str, password: str) -> str | None:
    """Return the id of the node at an address, or None if there is none. The address may have a new owner.

    Raises Failure if a server answers there, but does not say who it is."""
    try:
        with Connection(address, password, ASK_S) as node:
            return fields_of_info(node.ask("INFO", "resp_kv")).get("node_id")
    except (NoAnswer, Unsupported):
        return None
    except Rejected as failure:
        raise Failure(f"{address} is running, unless another server has its address now: {failure}. Nothing "
                      "was changed") from None


def address_of(document: Document, number: int) -> str:
    return f"{document.members[number].ip}:{document.members[number].port}"
