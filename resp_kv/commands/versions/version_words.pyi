from typing import NamedTuple

class Demand(NamedTuple):
    read: int | None
    write: int | None
    timeout_ms: int | None
    named: bool
    anywhere: bool
    only_overwrites: bool

def reading_demand(args: list[bytes]) -> Demand: ...
def setting_demand(args: list[bytes]) -> Demand: ...
def deleting_demand(args: list[bytes]) -> Demand: ...
