"""The policy file: TOML, and the unit of each value is in its name.

    provisioner = "local"

    [nodes]                                  of each data centre
    least = 3
    most = 9

    [nodes.frankfurt]                        where one differs
    most = 5

    [grow]
    after-seconds = 60

What is not there has the default that stands below. docs/reference/autoscaler.md explains each.
"""

import dataclasses
import difflib
import re
import tomllib
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from resp_kv.config.text import read_text

NUMBER_MAX = 1e15
PROVISIONERS = ("local", "kubernetes")


class PolicyError(Exception):
    """All that is wrong with a policy file, a line each."""


@dataclass(frozen=True, slots=True)
class Bounds:
    least: int = 3
    most: int = 10


@dataclass(frozen=True, slots=True)
class Capacity:
    """Of a node of weight 1. 0: not known, then it does not count."""

    operations_per_second: float = 0.0
    disk_gigabytes: float = 0.0          # 0: as large as the file system that the node's data is on


@dataclass(frozen=True, slots=True)
class Aim:
    """Parts of the capacity, in percent: how full nodes shall be after growing."""

    cpu_percent: float = 60.0            # of one core: a node serves its clients on one thread
    operations_percent: float = 60.0
    disk_percent: float = 70.0


@dataclass(frozen=True, slots=True)
class Grow:
    after_seconds: float = 60.0
    pause_seconds: float = 300.0
    at_most_percent: float = 50.0        # of the nodes there are, and at least one node


@dataclass(frozen=True, slots=True)
class Shrink:
    after_seconds: float = 900.0
    pause_seconds: float = 900.0
    below_percent: float = 50.0          # of the capacity that is left with one node less


@dataclass(frozen=True, slots=True)
class Policy:
    provisioner: str = "local"
    every_seconds: float = 5.0
    nodes: Bounds = Bounds()
    of_dc: dict[str, Bounds] = field(default_factory=dict)
    capacity: Capacity = Capacity()
    aim: Aim = Aim()
    grow: Grow = Grow()
    shrink: Shrink = Shrink()
    kubernetes: dict[str, str] = field(default_factory=dict)     # data centre -> NAMESPACE/STATEFULSET

    def bounds(self, dc):
        return self.of_dc.get(dc, self.nodes)


STATEFUL_SET = re.compile(r"[^/]+/[^/]+")
SECTIONS = {"capacity": Capacity, "aim": Aim, "grow": Grow, "shrink": Shrink}
PLAIN = ("provisioner", "every-seconds", "nodes", "kubernetes")


def read(path: Path) -> Policy:
    """PolicyError names every mistake."""
    try:
        return parse(read_text(str(path)))
    except OSError as error:
        raise PolicyError(f"cannot read the policy {path}: {error.strerror}") from None
    except PolicyError as error:
        raise PolicyError("\n".join(f"{path}: {line}" for line in str(error).splitlines())) from None


def parse(text: str) -> Policy:
    try:
        given = tomllib.loads(text)
    except tomllib.TOMLDecodeError as error:
        raise PolicyError(f"this is not valid TOML: {error}") from None
    wrong: list[str] = []
    policy = Policy(
        provisioner=given.get("provisioner", "local"),
        every_seconds=_number("every-seconds", given.get("every-seconds", 5.0), 5.0, wrong),
        kubernetes=_stateful_sets(given.get("kubernetes", {}), wrong),
        **_nodes(given.get("nodes", {}), wrong),
        **{name: _section(kind(), name, given.get(name, {}), wrong) for name, kind in SECTIONS.items()})
    _refuse_unknown("", given, (*PLAIN, *SECTIONS), wrong)
    wrong += _contradictions(policy)
    if wrong:
        raise PolicyError("\n".join(wrong))
    return policy


def _nodes(given, wrong):
    """`least` and `most` for all, and a table for each data centre that differs."""
    if not isinstance(given, dict):
        wrong.append("nodes is a section: [nodes], and below it least = 3")
        return {}
    tables = {name: value for name, value in given.items() if isinstance(value, dict)}
    plain = {name: value for name, value in given.items() if name not in tables}
    bounds = _section(Bounds(), "nodes", plain, wrong)
    return {"nodes": bounds, "of_dc": {
        dc: _section(bounds, f"nodes.{dc}", table, wrong) for dc, table in tables.items()}}


def _section(defaults, name, given, wrong):
    """`defaults` with what is given; a name in the file has dashes where the field has underscores."""
    if not isinstance(given, dict):
        wrong.append(f"{name} is a section: [{name}], and its values in lines below it")
        return defaults
    fields = {each.name.replace("_", "-"): each.name for each in dataclasses.fields(defaults)}
    _refuse_unknown(f"{name}.", given, fields, wrong)
    return dataclasses.replace(defaults, **{
        fields[word]: _number(f"{name}.{word}", value, getattr(defaults, fields[word]), wrong)
        for word, value in given.items() if word in fields})


def _number(name, value: Any, default, wrong):
    whole = isinstance(default, int)
    kind = int if whole else int | float
    if isinstance(value, bool) or not isinstance(value, kind) or not 0 <= value < NUMBER_MAX:
        wrong.append(f"{name} = {value!r}: it is a {'whole ' if whole else ''}number from 0 on, such as "
                     f"{default:g}, without quotes; its unit is in its name")
        return default
    return value


def _stateful_sets(given, wrong):
    if not isinstance(given, dict) or not all(
            isinstance(name, str) and STATEFUL_SET.fullmatch(name) for name in given.values()):
        wrong.append('[kubernetes] has a line for each data centre: dc1 = "NAMESPACE/STATEFULSET"')
        return {}
    return given


def _refuse_unknown(prefix, given, known, wrong):
    for name in given:
        if name not in known:
            near = difflib.get_close_matches(name, list(known), 1)
            wrong.append(f"{prefix}{name} is unknown" + (f", did you mean {prefix}{near[0]}?" if near else
                                                         f"; there are {', '.join(known)}"))


def _contradictions(policy):
    if policy.provisioner not in PROVISIONERS:
        yield f"provisioner = {policy.provisioner!r}: it is one of {', '.join(PROVISIONERS)}"
    if policy.provisioner == "kubernetes" and not policy.kubernetes:
        yield 'the provisioner kubernetes needs [kubernetes] with a line dc1 = "NAMESPACE/STATEFULSET"'
    if not policy.every_seconds:
        yield "every-seconds = 0: it is how often nodes are asked, such as 5"
    for dc, bounds in {"": policy.nodes, **policy.of_dc}.items():
        name = f"nodes.{dc}" if dc else "nodes"
        if not 1 <= bounds.least <= bounds.most:
            yield f"{name}: least = {bounds.least} and most = {bounds.most}, but 1 <= least <= most must hold"
    for name, percent in dataclasses.asdict(policy.aim).items():
        if not 0 < percent <= 100:
            yield f"aim.{name.replace('_', '-')} = {percent:g}: it is above 0 and at most 100"
    if not 0 < policy.shrink.below_percent < 100:
        yield f"shrink.below-percent = {policy.shrink.below_percent:g}: it is above 0 and below 100"
    lowest = min(policy.aim.cpu_percent, policy.aim.operations_percent)
    if policy.shrink.below_percent > lowest:
        yield (f"shrink.below-percent = {policy.shrink.below_percent:g} is above what nodes aim at "
               f"({lowest:g}): the cluster would shrink and grow for ever")
