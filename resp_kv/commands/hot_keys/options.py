"""The options of HOTKEYS START, with the limits and the errors of Redis 8.8."""

from dataclasses import dataclass, field

from cluster.placement.keys import SLOTS
from resp_kv.commands.hot_keys.sketch import CPU, NAMES_MAX, NET
from resp_kv.commands.parsing import INT32_MAX, integer_or_none
from resp_kv.errors import CommandError, SyntaxFault

METRICS = {b"CPU": CPU, b"NET": NET}
DEFAULT_COUNT = 10
DURATION_S_MAX = 1_000_000


@dataclass
class Options:
    metrics: list[int]
    count: int = DEFAULT_COUNT
    duration_s: int = 0                                # 0: until HOTKEYS STOP
    ratio: int = 1
    slots: list[int] = field(default_factory=list)     # none: all


def parse_options(words: list[bytes], is_cluster: bool) -> Options:
    """`words` are those behind START. Raises CommandError."""
    if len(words) < 2 or words[0].upper() != b"METRICS":
        raise CommandError("ERR METRICS parameter is required")
    count = within(words[1], 1, len(METRICS), f"METRICS count must be > 0 and <= {len(METRICS)}")
    at = 2 + count
    options = Options(parse_metrics(words[2:at], count))
    while at < len(words):
        match words[at].upper(), words[at + 1:at + 2]:
            case b"COUNT", [value]:
                options.count = parse_count(value)
            case b"DURATION", [value]:
                options.duration_s = within(
                    value, 1, DURATION_S_MAX, f"DURATION must be between 1 and {DURATION_S_MAX}")
            case b"SAMPLE", [value]:
                options.ratio = within(value, 1, INT32_MAX, "SAMPLE ratio must be positive")
            case b"SLOTS", [_] if not is_cluster:
                raise CommandError("ERR SLOTS parameter cannot be used in non-cluster mode")
            case b"SLOTS", [_] if options.slots:
                raise CommandError("ERR SLOTS parameter already specified")
            case b"SLOTS", [value]:
                options.slots = parse_slots(value, words[at + 2:])
                at += len(options.slots)
            case _:
                raise SyntaxFault()
        at += 2
    return options


def parse_metrics(words: list[bytes], count: int) -> list[int]:
    """Redis ignores an unknown metric beside a known one."""
    names = [name for name in map(bytes.upper, words) if name in METRICS]
    if len(set(names)) < len(names):
        raise CommandError(f"ERR METRICS {names[0].decode()} defined more than once!")
    if len(words) < count:
        raise CommandError("ERR METRICS count does not match number of metric types provided")
    if not names:
        raise CommandError("ERR METRICS no valid metrics passed. Supported: CPU|NET")
    return [METRICS[name] for name in names]


def parse_count(word: bytes) -> int:
    return within(word, 1, NAMES_MAX, f"COUNT must be between 1 and {NAMES_MAX}")


def parse_slots(count_word: bytes, words: list[bytes]) -> list[int]:
    count = within(count_word, 1, SLOTS, f"SLOTS count must be between 1 and {SLOTS}")
    if len(words) < count:
        raise CommandError("ERR not enough slot numbers provided")
    slots = [within(word, 0, SLOTS - 1, "Invalid or out of range slot") for word in words[:count]]
    if len(set(slots)) < count:
        raise CommandError("ERR duplicate slot number")
    return slots


def within(word: bytes, least: int, most: int, error: str) -> int:
    number: int | None = integer_or_none(word)
    if number is None or not least <= number <= most:
        raise CommandError(f"ERR {error}")
    return number
