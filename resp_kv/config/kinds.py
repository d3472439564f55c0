"""The kinds of values that a directive can have: how they are read, shown and written back.

Each kind turns words into a typed value (`parse`), the value into what CONFIG GET shows (`show`)
and into the lines of a file (`lines`). ValueError carries Redis's own text for a bad value, which
CONFIG SET and the start of the server both quote. CONFIG SET gives one text (`parse_text`); kinds
of several words split it at blanks.
"""

import os
import re
from hashlib import sha256

from cluster.placement.cluster_version import NEWEST, OLDEST
from cluster.placement.copies import shown as shown_copies
from cluster.placement.databases import SPREAD
from cluster.placement.databases import shown as shown_databases
from resp_kv.config.paths import absolute, why_impossible
from resp_kv.config.secrets import REDACTED
from resp_kv.config.words import quoted

INT_MAX = 2**31 - 1
LONG_MAX = 2**63 - 1
ENGINE_BYTES_MAX = 2**60         # more than any machine has; sums of such lengths still fit 64 bits
LABEL_BYTES_MAX = 255            # gossip gives the length one byte
SEEDS_MAX = 200
PRACTICALLY_ANY_BYTES = 1 << 50  # the manual does not show an upper bound from here on
COPIES_MAX = 16                  # of one key; more would make each write wait for a crowd
_INTEGER = re.compile(r"0|-?[1-9][0-9]{0,18}")
_MEMORY = re.compile(r"([0-9]{1,19})(|b|k|kb|m|mb|g|gb)", re.IGNORECASE)
_COPIES = re.compile(r"([^\s,:=]+):([1-9][0-9]?)")
_UNITS = {"": 1, "b": 1, "k": 10**3, "kb": 2**10, "m": 10**6, "mb": 2**20, "g": 10**9, "gb": 2**30}


class WithoutEffect(ValueError):
    """Another value was asked for than the only one there is, and nobody loses by that: a server
    starts all the same and says so, CONFIG SET refuses."""


class Overruled(WithoutEffect):
    """The same, but CONFIG SET takes it too, with a warning in the log."""


class Kind:
    """One word, kept as it is. `form` is for the documentation."""

    form = "text"
    is_reference = False             # to something that may have changed while the value has not

    def parse(self, words, current):
        """The value; `current` is the one before, for kinds that are set in parts."""
        if len(words) != 1:
            raise ValueError("wrong number of arguments")
        return self.parse_word(words[0])

    def parse_text(self, text, current):
        return self.parse_word(text)

    def parse_word(self, word):
        return word

    def show(self, value) -> str:
        return str(value)

    def lines(self, value) -> list[str]:
        return [quoted(self.show(value))]


class FilePath(Kind):
    """The path of a file, relative to `dir`; empty for none."""

    def parse_word(self, word):
        if "\0" in word:
            raise ValueError(why_impossible(word))
        return word


class FileName(FilePath):
    """CONFIG SET with the same name reads the file once more."""

    is_reference = True


class TlsProtocols(Kind):
    form = "`TLSv1.2`, `TLSv1.3`, both"

    def parse_word(self, word):
        if not {each.upper() for each in word.split()} <= {"TLSV1.2", "TLSV1.3"}:
            raise ValueError("must be TLSv1.2, TLSv1.3 or both, older ones are not safe")
        return word


class Secret(Kind):
    """What no client needs to see: CONFIG GET only tells that there is one."""

    def show(self, value):
        return REDACTED if value else ""

    def lines(self, value):
        return [quoted(value)]


class Password(Secret):
    """Kept as its SHA-256 alone, in hexadecimal digits. `#` and these digits say the same as the password."""

    def parse_text(self, text, current):
        return current if text == REDACTED and current else self.parse_word(text)

    def parse_word(self, word):
        if word == REDACTED:
            raise ValueError("that stands for a password, and is none")
        if re.fullmatch("#[0-9a-f]{64}", word):
            return word[1:]
        return sha256(word.encode("utf-8", "surrogateescape")).hexdigest() if word else ""

    def lines(self, value):
        return [f"#{value}" if value else '""']


class Label(Kind):
    """A name that the other nodes are told."""

    form = f"text, up to {LABEL_BYTES_MAX} bytes"

    def parse_word(self, word):
        if not word.isprintable() or len(os.fsencode(word)) > LABEL_BYTES_MAX:
            raise ValueError(f"argument must be printable text of at most {LABEL_BYTES_MAX} bytes")
        return word


class Integer(Kind):
    parse_error = "argument couldn't be parsed into an integer"

    def __init__(self, least, most):
        self.least, self.most = least, most
        self.form = f"{least} to {most}" if most < INT_MAX else f"{least} or more"

    def parse_word(self, word):
        if not _INTEGER.fullmatch(word):
            raise ValueError(self.parse_error)
        return self.bounded(int(word))

    def bounded(self, value):
        if not self.least <= value <= self.most:
            raise ValueError(
                f"argument must be between {self.show(self.least)} and {self.show(self.most)}"
                " inclusive"
            )
        return value


class Processes(Integer):
    """So many, or 0 for `auto`: one for each core."""

    auto = "auto"

    def __init__(self, most):
        super().__init__(1, most)
        self.form = f"auto, or 1 to {most}"

    def parse_word(self, word):
        return 0 if word.lower() == self.auto else super().parse_word(word)

    def show(self, value):
        return str(value or self.auto)


class ClusterVersion(Integer):
    """One that this release speaks, or 0 for the newest."""

    def __init__(self) -> None:
        super().__init__(0, NEWEST)
        self.form = f"0, or {OLDEST} to {NEWEST}"

    def bounded(self, value: int) -> int:
        if 0 < super().bounded(value) < OLDEST:
            raise ValueError(f"this release founds no cluster below version {OLDEST}. Remove the directive, "
                             "which has no effect on a cluster that exists (docs/upgrading.md)")
        return value


class PowerOfTwo(Integer):
    def __init__(self, least, most):
        super().__init__(least, most)
        self.form = f"a power of two, {least} to {most}"

    def bounded(self, value):
        if super().bounded(value) & (value - 1):
            raise ValueError("argument must be a power of two, such as "
                             f"{1 << value.bit_length() - 1} or {1 << value.bit_length()}")
        return value


class Copies(Integer):
    """Of each key: so many, or {data centre: so many} of dc1:3,dc2:2."""

    parse_error = (f"copies are a number from 1 to {COPIES_MAX}, or one for each data centre, such as "
                   f"dc1:3,dc2:2, with {COPIES_MAX} in all")

    def __init__(self):
        super().__init__(1, COPIES_MAX)
        self.form = f"1 to {COPIES_MAX}, or for each data centre: dc1:3,dc2:2"

    def parse(self, words, current):
        return self.parse_word(" ".join(words))

    def parse_word(self, word):
        if ":" not in word:
            return super().parse_word(word)
        parts = [_COPIES.fullmatch(part) for part in word.split(",")]
        counts = {part[1]: int(part[2]) for part in parts if part}
        if len(counts) < len(parts):
            raise ValueError(self.parse_error)
        self.bounded(sum(counts.values()))
        return counts

    def bounded(self, value):
        if not self.least <= value <= self.most:
            raise ValueError(self.parse_error)
        return value

    def show(self, value):
        return shown_copies(value)


class Weight(Kind):
    """A share: a decimal number over zero, kept as a float and shown without idle zeros."""

    most = 1000
    form = f"over 0 to {most}"

    def parse_word(self, word):
        if not re.fullmatch(r"[0-9]{1,9}(\.[0-9]{1,9})?", word):
            raise ValueError("argument must be a decimal number such as 2 or 0.5")
        if not 0 < float(word) <= self.most:
            raise ValueError(f"argument must be greater than 0 and at most {self.most}")
        return float(word)

    def show(self, value):
        return f"{value:.9f}".rstrip("0").rstrip(".")


class Octal(Integer):
    def __init__(self, least, most):
        super().__init__(least, most)
        self.form = f"{least:o} to {most:o}"

    def parse_word(self, word):
        if not re.fullmatch("[0-7]{1,9}", word):
            raise ValueError("argument couldn't be parsed as an octal number")
        return self.bounded(int(word, 8))

    def show(self, value):
        return f"{value:o}"


class Memory(Integer):
    """Bytes, with Redis's units: 1k is 1000, 1kb is 1024. Shown in bytes."""

    def __init__(self, least=0, most=LONG_MAX):
        super().__init__(least, most)
        self.form = f"bytes, at least {least}" if least else "bytes"
        if most < PRACTICALLY_ANY_BYTES:
            self.form = f"{least} to {most} bytes"

    def parse_word(self, word):
        match = _MEMORY.fullmatch(word)
        if match is None:
            raise ValueError("argument must be a memory value")
        return self.bounded(int(match[1]) * _UNITS[match[2].lower()])


class OrAuto(Kind):
    """A value of another kind, or None for `auto`."""

    def __init__(self, kind):
        self.kind = kind
        self.form = f"auto, or {kind.form}"

    def parse_word(self, word):
        return None if word.lower() == "auto" else self.kind.parse_word(word)

    def show(self, value):
        return "auto" if value is None else self.kind.show(value)


class YesNo(Kind):
    form = "yes or no"

    def parse_word(self, word):
        if word.lower() not in ("yes", "no"):
            raise ValueError("argument must be 'yes' or 'no'")
        return word.lower() == "yes"

    def show(self, value):
        return "yes" if value else "no"


class Enum(Kind):
    def __init__(self, *choices):
        self.choices = choices
        self.form = ", ".join(choices)

    def parse_word(self, word):
        if word.lower() not in self.choices:
            raise ValueError(
                "argument(s) must be one of the following: " + ", ".join(self.choices)
            )
        return word.lower()


class LogFormat(Enum):
    """Valkey has this directive too, and calls the plain format `legacy`."""

    def __init__(self):
        super().__init__("text", "json")

    def parse_word(self, word):
        if word.lower() == "logfmt":
            raise WithoutEffect("the log is written as text, or with `log-format json` as JSON")
        return "text" if word.lower() == "legacy" else super().parse_word(word)


class EvictionPolicy(Enum):
    """Always noeviction, which is also what job queues demand to see."""

    def __init__(self):
        super().__init__("noeviction", "allkeys-lru", "allkeys-lfu", "allkeys-lrm", "allkeys-random",
                         "volatile-lru", "volatile-lfu", "volatile-lrm", "volatile-random", "volatile-ttl")

    def parse_word(self, word):
        if super().parse_word(word) != "noeviction":
            raise Overruled("keys that do not fit into memory go to disk. To bound a cache on disk, set "
                            "eviction-databases, eviction-disk-bytes and eviction-policy")
        return "noeviction"


class Level(Kind):
    """How many replicas must answer: a name in capitals or a number; the text of either.

    What a name means for a number of replicas is the cluster's knowledge; `least_copies` has what
    the start of a node must know: whether so many can exist at all.
    """

    names: tuple[str, ...] = (
        *("ONE", "TWO", "THREE", "QUORUM", "ALL"),
        *("LOCAL_ONE", "LOCAL_QUORUM", "EACH_QUORUM", "SERIAL"),
    )

    def __init__(self, *further):
        self.names = (*self.names, *further)
        self.form = ", ".join(self.names) + f", or 1 to {COPIES_MAX}"

    def parse_word(self, word):
        if word.upper() in self.names:
            return word.upper()
        if not re.fullmatch("[1-9][0-9]?", word) or int(word) > COPIES_MAX:
            raise ValueError(f"argument must be one of {self.form}")
        return word

    @staticmethod
    def least_copies(level):
        """Replicas that must exist for this level, as far as it counts them itself."""
        return {"TWO": 2, "THREE": 3}.get(level) or (int(level) if level.isdigit() else 1)


class Folder(Kind):
    """A path, made absolute when it is read: the working directory may change later."""

    form = "path"

    def parse_word(self, word):
        if not word:
            raise ValueError("argument must be a path")
        if reason := why_impossible(word):
            raise ValueError(reason)
        return absolute(word)


class Words(Kind):
    """A list of words, such as addresses; a tuple. One quoted word may hold them all."""

    def __init__(self, form):
        self.form = form

    def parse(self, words, current):
        if not words:
            raise ValueError("wrong number of arguments")
        return self.parse_text(" ".join(words), current)

    def parse_text(self, text, current):
        return tuple(text.split())

    def show(self, value):
        return " ".join(value)

    def lines(self, value):
        return [" ".join(map(quoted, value)) or '""']


class Addresses(Words):
    """A list of HOST:PORT; an IPv6 address stands in brackets. A tuple of the words as given."""

    form = "host:port ..."

    def __init__(self):
        pass

    def parse_text(self, text, current):
        words = super().parse_text(text, current)
        for word in words:
            host, _, port = word.rpartition(":")
            bracketed = host.startswith("[") and host.endswith("]")
            if not host.strip("[]") or (":" in host and not bracketed) or not _is_port(port):
                raise ValueError(f"'{word}' is no address such as 10.0.0.1:16379")
        if len(words) > SEEDS_MAX:
            raise ValueError(f"{len(words)} addresses; there may be {SEEDS_MAX}")
        return words


class Databases(Words):
    """Numbers of databases, and ranges of them; a tuple, ascending."""

    form = "numbers and ranges such as 1-15, or empty"

    def __init__(self):
        pass

    def parse_text(self, text, current):
        chosen = set()
        for word in super().parse_text(text, current):
            match = re.fullmatch(r"([0-9]{1,2})(?:-([0-9]{1,2}))?", word)
            first, last = (int(match[1]), int(match[2] or match[1])) if match else (1, 0)
            if not first <= last < len(SPREAD):
                raise ValueError(f"'{word}' is no database, or range of them, from 0 to {len(SPREAD) - 1}")
            chosen.update(range(first, last + 1))
        return tuple(sorted(chosen))

    def show(self, value):
        return shown_databases(value)

    def lines(self, value):
        return [self.show(value) or '""']


class Percentiles(Words):
    def parse_text(self, text, current):
        values = super().parse_text(text, current)
        for word in values:
            if not re.fullmatch(r"\d+(\.\d+)?", word) or float(word) > 100:
                raise ValueError(
                    "latency-tracking-info-percentiles should be between 0.0 and 100.0"
                )
        return tuple(float(word) for word in values)

    def show(self, value):
        return " ".join(f"{percentile:g}" for percentile in value)

    def lines(self, value):
        return [self.show(value) or '""']


class SavePoints(Kind):
    """Pairs (seconds, changes). A file gives them line by line; an empty text clears them."""

    form = 'seconds changes ..., or ""'

    def parse(self, words, current):
        pairs = self.parse_text(" ".join(words), ())
        return (*current, *pairs) if pairs else ()

    def parse_text(self, text, current):
        words = text.split(" ") if text else []
        if len(words) % 2 or not all(_INTEGER.fullmatch(word) for word in words):
            raise ValueError("Invalid save parameters")
        numbers = list(map(int, words))
        pairs = tuple(zip(numbers[::2], numbers[1::2], strict=True))
        if any(seconds < 1 or changes < 0 for seconds, changes in pairs):
            raise ValueError("Invalid save parameters")
        return pairs

    def show(self, value):
        return " ".join(f"{seconds} {changes}" for seconds, changes in value)

    def lines(self, value):
        return [f"{seconds} {changes}" for seconds, changes in value] or ['""']


class OutputLimits(Kind):
    """Client class -> (hard bytes, soft bytes, soft seconds). Set for some classes, kept for the
    others; a replica is called `slave` in replies, as in Redis."""

    form = "class hard soft seconds ..."
    _bytes = Memory()
    _classes = {"normal": "normal", "slave": "slave", "replica": "slave", "pubsub": "pubsub"}

    def parse(self, words, current):
        return self.parse_text(" ".join(words), current)

    def parse_text(self, text, current):
        words = text.split()
        if not words or len(words) % 4:
            raise ValueError("Wrong number of arguments in buffer limit configuration.")
        limits = dict(current)
        for name, *numbers in (words[at : at + 4] for at in range(0, len(words), 4)):
            if name.lower() not in self._classes:
                raise ValueError("Invalid client class specified in buffer limit configuration.")
            limits[self._classes[name.lower()]] = self._limit(*numbers)
        return limits

    def _limit(self, hard, soft, seconds):
        try:
            limit = (*map(self._bytes.parse_word, (hard, soft)), int(seconds))
        except ValueError:
            limit = (0, 0, -1)
        if limit[2] < 0:
            raise ValueError(
                "Error in hard, soft or soft_seconds setting in buffer limit configuration."
            )
        return limit

    def show(self, value):
        return " ".join(f"{name} {' '.join(map(str, limit))}" for name, limit in value.items())

    def lines(self, value):
        return [f"{name} {' '.join(map(str, limit))}" for name, limit in value.items()]


class EventClasses(Kind):
    """Letters of keyspace notifications, A for all but n, K, E and m; shown in Redis's order."""

    form = "letters"
    ALL = "g$lshzxetd"
    OTHERS = "nKEm"

    def parse_word(self, word):
        if not set(word) <= set("A" + self.ALL + self.OTHERS):
            raise ValueError("Invalid event class character. Use 'Ag$lshzxeKEtmdn'.")
        return "".join(letter for letter in self.ALL + self.OTHERS
                       if letter in word or (letter in self.ALL and "A" in word))

    def show(self, value):
        return value.replace(self.ALL, "A")


class Only(Kind):
    """A directive of Redis that has one possible value here; `why` answers whoever asks for
    another one. `harmless`: who asked for that loses nothing."""

    def __init__(self, kind, value, why, *, harmless=False):
        self.kind, self.value, self.why = kind, value, why
        self.refusal = WithoutEffect if harmless else ValueError
        self.form = f"only {kind.show(value) or 'empty'}"

    def parse_word(self, word):
        if self.kind.parse_word(word) != self.value:
            raise self.refusal(self.why)
        return self.value

    def show(self, value):
        return self.kind.show(value)


def _is_port(text):
    return _INTEGER.fullmatch(text) is not None and 1 <= int(text) <= 65535
