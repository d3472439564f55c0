"""The transactions that are measured, as templates for the generator of benchmarks/families."""

from typing import NamedTuple

STORED_KEYS = 20_000
SET = "SET {} <value>"
# The keys of a transaction take the commands of its kind in turn.
KINDS = {
    "SET": (SET,),
    "SET new": ("SET {}:<text:16> <value>",),
    "mixed": ("HSET {} f<5> <value>", "ZADD {} <1000> m<5>", "INCR {}", "SADD {} m<5>", SET,
              "LPUSH {0} <value> ; LTRIM {0} 0 4"),
    "GET": ("GET {}",),
}
SHARING_A_KEY = "MULTI ; INCR shared ; SET job:<text:16> <value> ; SET state:<text:16> queued ; EXEC"


class Load(NamedTuple):
    """Clients whose transactions each take one group of keys. Groups are taken in turn, so few conflict."""

    kind: str
    keys: int
    clients: int

    @property
    def name(self) -> str:
        return f"{self.kind}, {self.keys} keys, {self.clients} client{'s' if self.clients > 1 else ''}"

    @property
    def groups(self) -> int:
        return STORED_KEYS // self.keys

    @property
    def transaction(self) -> str:
        return f"MULTI ; {self.for_each_key(KINDS[self.kind])} ; EXEC"

    @property
    def setup(self) -> str:
        """The plain commands that store one group."""
        return self.for_each_key((SET,) if self.kind == "GET" else KINDS[self.kind])

    def for_each_key(self, commands: tuple[str, ...]) -> str:
        prefix = f"{self.kind.replace(' ', '-')}:{self.keys}:<key>"
        return " ; ".join(commands[number % len(commands)].format(f"{prefix}:{number}")
                          for number in range(self.keys))
