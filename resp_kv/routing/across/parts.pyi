from enum import IntEnum, auto

LANE_BITS: int

class State(IntEnum):
    NO_PART = auto()
    HELD = auto()
    COMMITTED = auto()
    ABORTED = auto()

class Step(IntEnum):
    HOLD = auto()
    HOLD_FIRST = auto()
    CHECK = auto()
    DECIDE = auto()
    COMMIT = auto()
    ABORT = auto()
    CLOSE = auto()
    INSPECT = auto()
    READ = auto()
    VALIDATE = auto()
    WATCH = auto()
    PIN = auto()
    UNPIN = auto()
    REREAD = auto()
    TRY = auto()

class Verdict(IntEnum):
    DONE = auto()
    REPEATED = auto()
    SUPERSEDED = auto()
    CHANGED = auto()
    OVERWRITTEN = auto()
    YIELDS = auto()
    MUST_WAIT = auto()
    NEEDS_KEYS = auto()
    UNKNOWN = auto()

class Header:
    lane: int
    number: int
    age_hlc: int
    began_ms: int
    origin: int
    home: int
    resp: int

class Share:
    key: bytes
    db: int
    has_effects: bool
    commands: bytes
    watch: bytes
    replies: bytes
    def __init__(self, key: bytes, db: int) -> None: ...

class Part:
    partition: int
    state: int
    verdict: int
    weight: int
    pins: bool
    header: Header
    shares: list[Share]
    partitions: list[int]
    time_ms: int
    changes_ms: int
    since_hlc: int

def new_part(partition: int, shares: list[Share]) -> Part: ...
def lane_of(key: bytes) -> int: ...
def decoded_part(text: bytes) -> Part: ...
