"""The keys of the scenario: each way to write a value with a deadline, and what each key should hold."""

from dataclasses import dataclass

# form -> the commands that write a value with a time to live
STRINGS = {
    "plain": lambda key, value, ms: [("SET", key, value, "PX", ms)],
    "logged": lambda key, value, ms: [("SET", key, value, "NX", "PX", ms)],
    "annotated": lambda key, value, ms: [("SET", key, value), ("PEXPIRE", key, ms)],
    "appended": lambda key, value, ms: [("SET", key, value[:9], "PX", ms), ("APPEND", key, value[9:])],
    "siblings": lambda key, value, ms: [("KV.SET", key, text, "CONTEXT", "", "PX", ms)
                                        for text in (value[::-1], value)],
}
FORMS = STRINGS | {"hash": lambda key, value, ms: [("HSET", key, "field", value), ("PEXPIRE", key, ms)]}

EXPIRES, LASTS = "expires", "lasts"
KEPT_BY_ABSENT, KEPT_BY_OTHERS = "kept-by-absent", "kept-by-others"        # who takes its PERSIST or EXPIRE
MARKER_BYTES_MAX = 120


@dataclass(eq=False)
class TimedKey:
    name: str
    database: int
    stored: bytes
    form: str
    fate: str
    value: bytes

    def __str__(self):
        return f"{self.name} of database {self.database}"

    @property
    def is_string(self):
        return self.form in STRINGS

    @property
    def read(self):
        return ("GET", self.name) if self.is_string else ("HGET", self.name, "field")

    @property
    def expected(self):
        """What `read` returns after the key's first deadline."""
        return None if self.fate == EXPIRES else self.value
