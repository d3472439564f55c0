"""What happened, as one hash over everything and as lines for the eye.

Two runs with one seed must give the same hash: each frame with all its bytes, each reply, each fault.
"""

from collections import deque
from hashlib import blake2b

from cluster.bus.wire import LOCAL_LOG, split_frame
from cluster.commits.votes import MEMBER_BITS, Vote, member_in
from cluster.placement.keys import RECEIPTS
from tests.sim.clock import EPOCH_MS

LINES_KEPT = 400_000
REQUESTS = (1 << 33) - 1        # above them stands the generation of who asked
STATUS = ("APPLIED", "SUPERSEDED", "REFUSED", "NOTHING", "DRIFTED", "NOT_BEGUN", "BESIDE", "STALE",
          "WORKING", "MISSED", "SAME")


class Trace:
    """Notes nothing without `keep`: a seed that fails is run again. The name of the run's `folder`, which
    errors of a full disk contain, is masked."""

    def __init__(self, loop, folder, keep=False):
        self.loop, self.folder, self.hash = loop, folder, blake2b(digest_size=16)
        self.lines = deque(maxlen=LINES_KEPT) if keep else None
        self.count = 0

    def note(self, who, what, content=b""):
        """`content` is bytes, a frame or a value, or else an object whose repr belongs to `what`."""
        if self.lines is None:
            return
        if not isinstance(content, bytes):
            what, content = f"{what} {content!r}".lstrip(), b""
        mask = "." * len(self.folder)      # as long, since a frame states its lengths
        what, content = what.replace(self.folder, mask), content.replace(self.folder.encode(), mask.encode())
        self.count += 1
        self.hash.update(f"{self.loop.now_us} {who} {what} {len(content)} ".encode())
        self.hash.update(content)
        self.lines.append((self.loop.now_us, who, what, content))

    def digest(self):
        return self.hash.hexdigest()

    def text(self, from_us=0, to_us=1 << 62, word=None):
        for now_us, who, what, content in self.lines or ():
            if from_us <= now_us <= to_us:
                line = f"{now_us / 1000:12.3f} ms  {who:<8} {what} {describe(content)}"
                if word is None or word in line or who == "faults":
                    yield line


def describe_vote(kind, header):
    term, is_local = header["actor"], header["flags"] & LOCAL_LOG
    text = f"{kind} {'local ' * bool(is_local)}term {(term >> MEMBER_BITS) - EPOCH_MS}@{member_in(term)}"
    if kind == "w" and header["status"] == Vote.LEASED:
        return f"{text} LEASED to {header['member'] - 1} for {header['timeout_ms']} ms"
    return f"{text} {Vote(header['status']).name}" if kind == "w" else text


def describe(content):
    """A frame as one line."""
    if not content.startswith(b"*4\r\n"):
        return content[:60].decode("ascii", "backslashreplace")
    _, kind, header, key, body = split_frame(content)
    if kind in "vw":
        return describe_vote(kind, header)
    text = f"{kind}#{header['request'] & REQUESTS} {name_of(key)}"
    text += f" ticket {header['hlc']:x}" if kind == "X" else f" {dot(header['hlc'], header['actor'])}"
    if kind in "AV":
        text += f" {STATUS[header['status']]}"
    if kind == "O":
        text += f" result {header['status']}"
    if header["annotation"] and kind in "AO":
        text += f" newest {dot(header['annotation'], 0)}"
    if header["flags"] & 1:
        text += " tombstone"
    if header["flags"] & 2:
        text += " quiet"
    return f"{text} {body[:40]!r}"


def name_of(stored):
    if stored[3:4] == bytes([RECEIPTS]):
        return "receipt"
    return stored[6:].decode("ascii", "backslashreplace")


def dot(hlc, actor):
    """A dot for the eye: milliseconds of the run, counter, node, generation, causal or not."""
    if hlc == 0:
        return "-"
    return (f"{(hlc >> 16) - EPOCH_MS}.{hlc & 0xFFFF}@{actor >> 32}"
            f"g{actor >> 1 & 0x7FFFFFFF}{'c' if actor & 1 else ''}")
