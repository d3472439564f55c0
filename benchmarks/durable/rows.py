"""The loads. Commands are templates of families/templates.c."""

from typing import NamedTuple

KEYS = 10_000
COMMANDS = {
    "SET": "SET string:<key> <value>",
    "INCR": "INCR counter:<key>",
    "HSET": "HSET hash:<key> field:<10> <value>",
    "LPUSH": "LPUSH list:<key> <value>",
}


class Row(NamedTuple):
    command: str
    clients: int
    pipeline: int = 1
    value_bytes: int = 100
    rate: int = 0              # commands a second, of all clients together; 0 is a closed loop

    @property
    def title(self) -> str:
        size = f" of {self.value_bytes // 1000} KB" if self.value_bytes >= 1000 else ""
        clients = f"{self.clients} clients" if self.clients > 1 else "1 client"
        pipeline = f", P={self.pipeline}" if self.pipeline > 1 else ""
        rate = f", {self.rate:,} a second" if self.rate else ""
        return f"{self.command}{size}, {clients}{pipeline}{rate}"


# The large values come last, so that the other rows do not pay for their compactions.
ROWS = (
    Row("SET", 1),
    Row("SET", 10),
    Row("SET", 50),
    Row("SET", 500),
    Row("SET", 50, pipeline=16),
    Row("INCR", 1),
    Row("INCR", 50),
    Row("HSET", 50),
    Row("LPUSH", 50),
    Row("SET", 1, rate=3000),
    Row("SET", 50, rate=3000),
    Row("INCR", 50, rate=1000),
    Row("SET", 50, value_bytes=1000),
    Row("SET", 50, value_bytes=10_000),
)
