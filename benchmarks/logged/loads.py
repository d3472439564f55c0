"""The loads, as templates for the generator of benchmarks/families, and the goals for their CPU."""

from typing import NamedTuple

KEYS = 100_000
SCRIPT = ("local count = redis.call('INCR', KEYS[1]) "
          "if count == 1 then redis.call('EXPIRE', KEYS[1], 3600) end return count")
PLAIN_SET = "SET string:<key> <value>"
LOGGED = {
    "INCR": "INCR counter:<key>",
    "HSET": "HSET hash:<key> f<5> <text:16>",
    "SET NX": "SET lock:<1000000000> <text:16> NX",
    "script": f'EVAL "{SCRIPT}" 1 limit:<key>',
}
COMMAND_CLIENTS, PIPELINE_CLIENTS = 48, 8
DEPTHS = (1, 16)
PIPELINE_KEYS = (2, 10, 50)


class Load(NamedTuple):
    """The clients are divided among all nodes."""

    name: str
    operation: str
    clients: int
    depth: int = 1             # operations that a client sends at once


class Row(NamedTuple):
    load: Load
    unit: Load                 # the plain commands that it is compared with


class Goal(NamedTuple):
    """For the geometric mean of the rows. Both ratios are to the baseline's plain commands."""

    title: str
    rows: list[Row]
    baseline_ratio: float      # on the machine where the goal was set
    wanted_ratio: float


def command_row(name: str, depth: int) -> Row:
    return Row(Load(f"{name}, P={depth}", LOGGED[name], COMMAND_CLIENTS, depth),
               Load(f"SET, P={depth}", PLAIN_SET, COMMAND_CLIENTS, depth))


def pipeline_row(name: str, command: str, keys: int) -> Row:
    commands = " ; ".join([command] * keys)
    return Row(Load(f"MULTI, {keys} {name}s", f"MULTI ; {commands} ; EXEC", PIPELINE_CLIENTS),
               Load(f"{keys} {name}s", commands, PIPELINE_CLIENTS))


GOALS = (
    Goal("logged commands", [command_row(name, depth) for depth in DEPTHS for name in LOGGED], 3.1, 2.0),
    Goal("default pipelines",
         [pipeline_row("SET", f"SET string:<{KEYS}> <value>", keys) for keys in PIPELINE_KEYS], 4.5, 3.0),
    Goal("default pipelines that only read",
         [pipeline_row("GET", f"GET string:<{KEYS}>", keys) for keys in PIPELINE_KEYS], 6.1, 3.0),
)
