"""Recorded frames, changed a little: most still have the shape of a frame, and one thing in them is wrong."""

import random

from cluster.bus.wire import frame_of, split_frame

BITS = {"request": 64, "sent_hlc": 64, "hlc": 64, "actor": 64, "deadline_ms": 64, "annotation": 64,
        "timeout_ms": 32, "level": 16, "member": 16, "flags": 8, "status": 8}
SWEEP = "D"


class Mutator:
    """`frames` are real ones; the same seed makes the same of them. `spared` kinds keep their key and are
    never damaged as bytes: a whole frame that deletes a database is obeyed."""

    def __init__(self, seed, frames, spared=SWEEP):
        self.random, self.spared = random.Random(seed), spared
        self.frames = [split_frame(frame)[1:] for frame in frames]
        self.kinds = sorted({kind for kind, *_ in self.frames})
        self.by_kind = {kind: [frame for frame in self.frames if frame[0] == kind] for kind in self.kinds}

    def next(self):
        kind, header, key, body = self.random.choice(self.by_kind[self.random.choice(self.kinds)])
        header = dict(header)
        spared = kind in self.spared
        for _ in range(self.random.choice([0, 1, 1, 1, 2, 4])):
            way = self.random.randrange(8)
            if way < 3:
                name = self.random.choice(list(BITS))
                header[name] = self.number(BITS[name], header[name])
            elif way == 3 and not spared:
                key = self.changed(key)
            elif way == 4 and not spared:
                key = self.random.choice(self.frames)[2]
            elif way == 5:
                body = self.random.choice(self.frames)[3]
            elif way == 6 and not spared:
                kind = self.random.choice([other for other in self.kinds if other not in self.spared])
            else:
                body = self.changed(body)
        frame = frame_of(kind, key, body, **header)
        return self.changed(frame) if not spared and self.random.random() < 0.1 else frame

    def number(self, bits, usual):
        top = (1 << bits) - 1
        return self.random.choice([0, 1, 2, top, top >> 1, usual ^ 1 << self.random.randrange(bits),
                                   (usual + 1) & top, (usual - 1) & top, self.random.getrandbits(bits)])

    def changed(self, text):
        """Bits turned over, a piece cut out, doubled, or put in from elsewhere."""
        text = bytearray(text)
        at = self.random.randrange(len(text) + 1)
        to = min(len(text), at + self.random.choice([1, 2, 4, 8, 30]))
        way = self.random.randrange(6)
        if way == 0 and at < len(text):
            text[at] ^= 1 << self.random.randrange(8)
        elif way == 1:
            del text[at:to]
        elif way == 2:
            text[at:at] = text[at:to]
        elif way == 3:
            text[at:to] = self.random.choice([b"\0", b"\xff"]) * (to - at)
        elif way == 4:
            del text[at:]
        else:
            text[at:to] = self.random.randbytes(to - at)
        return bytes(text)
