"""What today's code makes of a frame: its meaning as JSON values, and its bytes when it is encoded again."""

import json

from cluster.bus.wire import frame_of, split_frame, split_versions
from cluster.commits import entries
from cluster.commits.logs import NOTICE
from cluster.members import gossip_format as gossip
from cluster.repair import format as repair
from cluster.standing import format as standing
from cluster.topology import format as votes
from cluster.topology import gathering, upgrade
from resp_kv.member import expiry_votes as expiry
from resp_kv.member import returns
from resp_kv.member.interest.bodies import decoded_changes, encoded_changes
from resp_kv.messages import channels
from resp_kv.resp.encoding import decoded_commands, encoded_commands
from resp_kv.routing.across.parts import Step
from resp_kv.sentinel import status

NODE_IDS = [f"{number:040x}" for number in range(8)]
EVERYTHING = (b"", b"\xff" * 3)
PATCHED = b"\x03"                  # what the body of entries with patches begins with


def shape_of(frame):
    """Return a name that is the same for the frames with one grammar."""
    _, kind, header, key, body = split_frame(frame)
    if kind == "X" and body[:1] == b"%":
        return f"X % {Step(body[1]).name}"
    if kind == "B" and header["flags"] == channels.CALL_KIND and key.startswith(b"?"):
        return f"B call {decoded_commands(body)[0][0][0].decode()}"
    if kind == "R" and body:
        return "R comparison"
    if kind == "G" or (kind == "X" and body[:1] != b"*"):
        return f"{kind} {body[:1].decode()}".strip()
    if kind == "s" and body.startswith(status.READ_PORT_MARK):
        return "s read port"
    if kind == "a" and body.startswith(PATCHED):
        return "a patched"
    if kind in "MN":
        return f"{kind} step {body[0]} status {body[1]}"
    return f"{kind} status {header['status']} flags {header['flags']}"


def read(frame):
    """Return (meaning, bytes). A body that only a running node takes apart is its own meaning."""
    _, kind, header, key, body = split_frame(frame)
    meaning, body = BODIES.get(kind, lambda header, body: (body, body))(header, body)
    fields = {name: number for name, number in header.items() if number}
    return plain([kind, fields, key, meaning]), frame_of(kind, key, body, **header)


def plain(value):
    if isinstance(value, bytes):
        return value.decode("latin-1")
    if isinstance(value, dict):
        return {str(name): plain(each) for name, each in value.items()}
    if isinstance(value, list | tuple):
        return [plain(each) for each in value]
    if hasattr(value, "json"):
        return json.loads(value.json)
    return plain(value.fields) if hasattr(value, "fields") else value


def of_gossip(header, body):
    kind = gossip.kind_of(body)
    if kind in (gossip.ROUND, gossip.ANSWER):
        head, (marks, rows) = gossip.decode_header(body), gossip.decode_round(body, NODE_IDS)
        encoded = gossip.encode_round(kind, head, marks, [gossip.encode_content(row) for row in rows])
        return (head, marks, rows), encoded
    if kind in (gossip.FOUNDING, gossip.FOUNDING_ANSWER):
        return (word := gossip.decode_founding(body)), gossip.encode_founding(kind, word)
    if kind == gossip.REFUSAL:
        return (sentence := gossip.decode_refusal(body)), gossip.encode_refusal(sentence)
    # Documents are compressed, and zlib's bytes differ between its versions.
    return {gossip.DOCUMENT: gossip.decode_document, gossip.VOTE: votes.decode_ask,
            gossip.VOTED: votes.decode_answer, gossip.STEPS: gathering.decode_offer,
            gossip.UPGRADE: lambda body: upgrade.fields_in(body, upgrade.QUESTION),
            gossip.UPGRADED: lambda body: upgrade.fields_in(body, upgrade.ANSWER)}[kind](body), body


def of_question(header, body):
    message = repair.decode_message(body)
    decode = {repair.ROOT: repair.decode_root, repair.MARK: repair.decode_mark,
              repair.KNOWN: repair.decode_known,
              repair.LEAVES: lambda content: repair.decode_slots(content, 16384),
              repair.EXCHANGE: lambda content: repair.decode_exchange(content, EVERYTHING),
              repair.FETCH: of_fetch}.get(message.step, bytes)
    return (message[:-1], decode(message.content)), message.encode()


def of_fetch(content):
    *fields, known = repair.decode_fetch(content, EVERYTHING)
    return [*fields, known] if known else fields


def of_answer(header, body):
    message = repair.decode_message(body)
    message.check_answer(message.step, message.partition)
    return message, message.encode()


def of_entries(header, body):
    if body.startswith(PATCHED):           # only a follower that has the bases can read it: test_upgrade.py
        return body, body
    found = entries.split_entries(body)
    return [(head, entries.tail_versions(records)) for head, records in found], entries.join_entries(found)


def of_standing(header, body):
    kind = standing.Kind(header["status"])
    if kind not in (standing.Kind.REPORT, standing.Kind.ANSWER):
        return kind.name, body
    found = standing.decoded_answer(0, body) if kind.name == "ANSWER" else standing.decoded_report(body)
    return (kind.name, found), found.encoded()


def of_commands(header, body):
    if not body.startswith(b"*"):
        return body, body
    commands, _ = decoded_commands(body)
    return commands, encoded_commands(commands)


def of_message(header, body):
    if header["flags"] == channels.CACHED_KIND and body:
        return (changes := decoded_changes(body)), b"".join(encoded_changes(changes))
    if header["flags"] in (channels.BUNDLE_KIND, channels.COPY_KIND):
        return of_commands(header, body)
    if header["flags"] == channels.RETURNS_KIND:
        return list(returns.ENTRY.iter_unpack(body)), body
    return list(expiry.decode(body)) if header["flags"] == channels.EXPIRED_KIND else body, body


def of_versions(header, body):
    return split_versions(body), body


def of_sentinel(header, body):
    if body.startswith(status.READ_PORT_MARK):
        return status.read_port_in(body), body
    told = status.decoded(body)
    reports = {database: report._replace(claim=report.claim[:2])       # 0.6.0 appoints no masters
               if report.claim and not report.claim.is_appointed else report
               for database, report in told.reports.items()}
    return told._replace(reports=reports), told.encoded()


BODIES = {
    "G": of_gossip, "M": of_question, "N": of_answer, "a": of_entries, "r": of_standing, "X": of_commands,
    "B": of_message, "T": of_versions, "K": of_versions,
    "c": lambda header, body: (list(NOTICE.iter_unpack(body)), body),
    "s": of_sentinel,
}
