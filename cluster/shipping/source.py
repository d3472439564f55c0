"""The answering side of a table transfer. It keeps nothing between two requests, and holds its snapshot for
one shipment, so a receiver that vanishes pins no file."""

from typing import Any

from cluster.errors import StoreError
from cluster.repair.format import OTHER_EPOCH, REFILLING, Message, decode_message, encode_sweeps
from cluster.shipping.format import (
    AROUND_DAMAGE,
    DECLINED,
    OUTDATED,
    SENT,
    decode_request,
    encode_exported,
    message_of,
    refusal_of,
)
from cluster.shipping.ports import Job, Write

BYTES_MAX = 64 << 20           # of a shipment, whatever is asked for


class Reply:
    """A Job whose result is the answer to a request. `head` is all of that unless there is an `export`."""

    def __init__(self, partition: int, head: bytes, export: Job | None = None) -> None:
        self.partition, self.head, self.export = partition, head, export

    def run(self) -> bytes:
        try:
            return self.head if self.export is None else self.head + encode_exported(self.export.run())
        except StoreError as error:
            return refusal_of(self.partition, str(error))

    def abort(self) -> None:
        if self.export is not None:
            self.export.abort()

    def close(self) -> None:
        if self.export is not None:
            self.export.close()


class Source:
    def __init__(self, shipping: Any) -> None:
        self.shipping, self.repairer = shipping, shipping.repairer

    def serve(self, member: int, text: bytes, write: Write) -> Reply:
        """Take a member's request. The Reply gives its tables to `write`. Raises BadRepair."""
        message = decode_message(text)
        try:
            return self.reply_to(member, message, write)
        except (StoreError, ValueError) as error:
            return Reply(message.partition, refusal_of(message.partition, str(error)))

    def reply_to(self, member: int, message: Message, write: Write) -> Reply:
        repairer, request = self.repairer, decode_request(message)
        part = repairer.parts.get(message.partition)
        repairer.check_time(message)
        if not repairer.compare_epochs(member, message):
            raise ValueError(OTHER_EPOCH)
        if part is None or member not in part.others:
            raise ValueError("does not hold this partition as it should")
        if repairer.saved_epoch < part.where.since:    # after a crash it would leave the newcomer out
            raise ValueError("has not written the topology to its disk yet")
        knows_later_sweeps = repairer.meet_sweeps(request.sweeps)
        if not part.closed:
            repairer.meet_line(part, message.line_hlc)
        # What is not whole itself serves only a readable replica that has lost its data, too.
        if part.closed or (
                part.refilling and (message.status != REFILLING or member not in part.where.readable)):
            return Reply(part.partition, message_of(part, DECLINED))
        if knows_later_sweeps or part.line_hlc > message.line_hlc:
            return Reply(part.partition, message_of(part, OUTDATED, encode_sweeps(repairer.replica.sweeps())))
        bytes_max = self.shipping.within_rate(min(request.bytes_max, BYTES_MAX))
        return Reply(part.partition, message_of(part, SENT), self.shipping.tables.begin_export(
            request._replace(bytes_max=bytes_max), part.line_hlc, part.bounds, write,
            message.status == AROUND_DAMAGE))
