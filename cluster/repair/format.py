"""What replicas say to each other when they compare a partition: the bodies of frames M and N.

    body    := step:u8 status:u8 partition:u16 since:u32 line:u64 verified:u64 limit:u64 content
    frame M    a question, N its answer; the header's `request` is the question's token

    since            the epoch in which the partition's replicas changed last, as the sender knows it. Who
                     knows another one refuses: a round without a new replica proves nothing
    line, verified   the sender's watermarks of the partition (watermarks.py)
    limit            nothing from here on may be verified, as far as the sender knows

    step       content of the question     answers: status, content
    ROOT       root:u64 sweeps             EQUAL, or DIFFERENT and 4 bytes of each slot's sum
                                           SWEPT, sweeps: the other knows later ones. Follow them, ask again
    LEAVES     slot:u16 *                  DONE, for each: a bit for each leaf that is not empty, then 4
                                             bytes of the sum of each of those
    EXCHANGE   since:u64 full:u8           Items of collections that are older than `since` are left out.
               ranges digests              DONE, wanted, parcel: records that the asker lacks, and the
                                             digests of those that it has and the other lacks
                                           HELD, the same: records are missing of whose keys the asker
                                             has a version. Push that, then ask in full
                                           ALL, the same: the other has nothing at all there
                                           STOPPED, stop key, parcel: not all of them; ask again from there
    PUSH       parcel                      DONE, parcel: stored, but for those that were deleted long ago
                                           SOME, the same: others were refused, which come from the future
                                           FULL, the same: others were refused, as the disk is full
    MARK       verified:u64 line:u64       DONE: written down
    KNOWN      (partition:u16 since:u32)*  DONE, a byte for each: KNOWS, what that epoch says of the partition
                                             is on the other's disk; IDLE, it runs no command of it;
                                             COMPLETE, it knows that and has copied all of the partition;
                                             SETTLED, so are the commit logs of its data centre (moves.py);
                                             MENDING, it would be COMPLETE but for lost keys or items
    FETCH      since:u64 start:text        DONE, parcel: the items from `start` on that were written since
               end:text                      (with `keys`: no items, but the keys that have none of these
               (keys:u8 digests)?            digests)
                                           STOPPED, stop key, parcel: not all of them
                                           Of a lost range only who is REFILLING gets what is left, with a
                                             line and a verified of 0
    LINES      nothing                     DONE, (partition:u16 since:u32 line:u64)* of all that have a line

    ranges := count:u16 (start:text end:text)*        text := length:u32 bytes
    sweeps := (database:u8 hlc:u64 actor:u64)*        the last FLUSHALL or FLUSHDB of each database
    wanted := length:u32 digests                      digests := u64 *
    REFUSED, a sentence, answers anything. The status of a question: REFILLING if its sender is being
    refilled; PARTING if it holds the partition no more and only offers what it has

Numbers are little-endian. Slots are numbered within the partition. Parcels: parcels.pyx. Whatever does not
follow this, lies outside the partition or is more than one question may hold, raises BadRepair.
"""

from itertools import pairwise
from struct import Struct, pack, unpack_from
from struct import error as struct_error
from typing import NamedTuple

from cluster.bus.wire import BadFrame

QUESTION, ANSWER = "M", "N"
ROOT, LEAVES, EXCHANGE, PUSH, MARK, KNOWN, FETCH, LINES = range(1, 9)
DONE, REFUSED = 0, 2
EQUAL, DIFFERENT, ALL, STOPPED, REFILLING, HELD, SOME, PARTING, SWEPT, FULL = range(10, 20)
ANSWERS = {ROOT: (EQUAL, DIFFERENT, SWEPT), LEAVES: (DONE,), EXCHANGE: (DONE, HELD, ALL, STOPPED),
           PUSH: (DONE, SOME, FULL), MARK: (DONE,), KNOWN: (DONE,), FETCH: (DONE, STOPPED), LINES: (DONE,)}
OF_KEYS = b"\1"
ENDLESS = (1 << 64) - 1
KNOWS, IDLE, COMPLETE, SETTLED, MENDING = 1, 2, 4, 8, 16
HEAD = Struct("<BBHIQQQ")
PLACE = Struct("<HI")
LINE = Struct("<HIQ")
SWEEP = Struct("<BQQ")

SLOTS_MAX = 64             # of one question
RANGES_MAX = 64
DIGESTS_MAX = 32_768
KNOWN_MAX = 64
OTHER_EPOCH = "goes by another topology of this partition"     # a refusal, also of earlier releases
SENTENCE_MAX = 200


class BadRepair(BadFrame):
    """A body that is none of the above."""


class Message(NamedTuple):
    """A question or an answer."""

    step: int
    status: int
    partition: int
    since: int
    line_hlc: int
    verified_hlc: int
    limit_hlc: int
    content: bytes = b""

    def encode(self):
        return HEAD.pack(*self[:-1]) + self.content

    def check_answer(self, step, partition):
        """Raise BadRepair unless it can be the answer to such a question."""
        if (self.step, self.partition) != (step, partition):
            raise BadRepair("an answer to another question")
        if self.status != REFUSED and self.status not in ANSWERS[step]:
            raise BadRepair(f"status {self.status} answers no question {step}")

    @property
    def complaint(self):
        """The sentence of a refusal, fit for a log; None: it is no refusal."""
        if self.status != REFUSED:
            return None
        text = self.content[:SENTENCE_MAX].decode(errors="replace")
        return "".join(letter if letter.isprintable() else "?" for letter in text) or "refuses"


def decode_message(body):
    if len(body) < HEAD.size:
        raise BadRepair("a message of anti-entropy is cut short")
    return Message._make((*HEAD.unpack_from(body), body[HEAD.size:]))


# -- questions -------------------------------------------------------------------------------------

def encode_root(root, sweeps):
    return pack("<Q", root) + encode_sweeps(sweeps)


def decode_root(content):
    """(root, sweeps)"""
    return first_of("<Q", content)[0], decode_sweeps(content[8:])


def encode_sweeps(sweeps):
    return b"".join([SWEEP.pack(*sweep) for sweep in sweeps])


def decode_sweeps(content):
    """[(database, hlc, actor), ...], one of each database at the most."""
    if len(content) % SWEEP.size:
        raise BadRepair("sweeps are cut short")
    sweeps = list(SWEEP.iter_unpack(content))
    if any(one[0] >= other[0] for one, other in pairwise(sweeps)):
        raise BadRepair("sweeps out of order")
    return sweeps


def encode_slots(slots):
    return pack(f"<{len(slots)}H", *slots)


def decode_slots(content, count):
    """Slots of a partition that has so many, ascending."""
    if len(content) > 2 * SLOTS_MAX:
        raise BadRepair(f"a question asks for {SLOTS_MAX} slots at the most")
    slots = exactly(f"<{len(content) // 2}H", content)
    if any(one >= other for one, other in pairwise((*slots, count))):
        raise BadRepair("slots of another partition, or out of order")
    return slots


def encode_mark(verified_hlc, line_hlc):
    return pack("<QQ", verified_hlc, line_hlc)


def decode_mark(content):
    return exactly("<QQ", content)


def encode_known(places):
    return b"".join([PLACE.pack(partition, since) for partition, since in places])


def decode_known(content):
    """[(partition, since), ...]"""
    if len(content) % PLACE.size or len(content) > KNOWN_MAX * PLACE.size:
        raise BadRepair(f"a question names {KNOWN_MAX} whole places at the most")
    return list(PLACE.iter_unpack(content))


def encode_lines(lines: list[tuple[int, int, int]]) -> bytes:
    return b"".join([LINE.pack(*line) for line in lines])


def decode_lines(content: bytes) -> list[tuple[int, int, int]]:
    """Return [(partition, since, line_hlc), ...]."""
    if len(content) % LINE.size:
        raise BadRepair("lines are cut short")
    return list(LINE.iter_unpack(content))


def encode_exchange(full, ranges, digests, since_hlc=0):
    parts = [pack("<QBH", since_hlc, full, len(ranges))]
    for start, end in ranges:
        parts += [encode_text(start), encode_text(end)]
    return b"".join([*parts, digests])


def decode_exchange(content, bounds):
    """(full, ranges, digests, since_hlc); `bounds` are the partition's first key and the one behind its
    last."""
    since_hlc, full, count = first_of("<QBH", content)
    if count > RANGES_MAX:
        raise BadRepair(f"a question asks for {RANGES_MAX} ranges at the most")
    at, ranges, (before, last) = 11, [], bounds
    for _ in range(count):
        start, at = decode_text(content, at)
        end, at = decode_text(content, at)
        if not before <= start < end <= last:
            raise BadRepair("a range that is empty, out of order, or of another partition")
        before = end
        ranges.append((start, end))
    return bool(full), ranges, checked_digests(content[at:]), since_hlc


def encode_fetch(since_hlc, start, end, of_keys=False, known=b""):
    return pack("<Q", since_hlc) + encode_text(start) + encode_text(end) + (OF_KEYS + known) * of_keys


def decode_fetch(content, bounds):
    """(since_hlc, start, end, of_keys, known digests); `bounds` as for an exchange."""
    start, at = decode_text(content, 8)
    end, at = decode_text(content, at)
    if content[at:at + 1] not in (b"", OF_KEYS) or not bounds[0] <= start < end <= bounds[1]:
        raise BadRepair("a range that is empty, or of another partition")
    known = content[at + 1:]
    if len(known) % 8 or len(known) > 8 * DIGESTS_MAX:
        raise BadRepair("digests that are cut short, or too many")
    return first_of("<Q", content)[0], start, end, at < len(content), known


# -- answers ---------------------------------------------------------------------------------------

def encode_records(wanted, parcel):
    return pack("<I", len(wanted)) + wanted + parcel


def decode_records(content):
    """(wanted digests, parcel)."""
    length, = first_of("<I", content)
    if 4 + length > len(content):
        raise BadRepair("wanted digests are cut short")
    return checked_digests(content[4:4 + length]), content[4 + length:]


def encode_stopped(stop, parcel):
    return encode_text(stop) + parcel


def decode_stopped(content, ranges):
    """(stop key, parcel). Some of the ranges lie before the key, and so the next question asks for less."""
    stop, at = decode_text(content, 0)
    if not ranges[0][0] < stop <= ranges[-1][1]:
        raise BadRepair("it stopped where it was not asked")
    return stop, content[at:]


def split_ranges(ranges, stop):
    """(those before `stop`, those from it on)."""
    before, after = [], []
    for start, end in ranges:
        if end <= stop:
            before.append((start, end))
        elif start >= stop:
            after.append((start, end))
        else:
            before.append((start, stop))
            after.append((stop, end))
    return before, after


# -- pieces ----------------------------------------------------------------------------------------

def exactly(shape, content):
    try:
        return Struct(shape).unpack(content)
    except struct_error as error:
        raise BadRepair(str(error)) from None


def first_of(shape, content, at=0):
    try:
        return unpack_from(shape, content, at)
    except struct_error as error:
        raise BadRepair(str(error)) from None


def checked_digests(digests):
    if len(digests) % 8 or len(digests) > 8 * DIGESTS_MAX:
        raise BadRepair(f"digests have 8 bytes each, and are {DIGESTS_MAX} at the most")
    return digests


def encode_text(text):
    return pack("<I", len(text)) + text


def decode_text(content, at):
    length, = first_of("<I", content, at)
    if at + 4 + length > len(content):
        raise BadRepair("a text is cut short")
    return content[at + 4:at + 4 + length], at + 4 + length
