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

import difflib
import tomllib
from pathlib import Path
from typing import Annotated, Any, Literal, Self

from pydantic import (
    BaseModel,
    ConfigDict,
    Field,
    ValidationError,
    ValidationInfo,
    field_validator,
    model_validator,
)
from pydantic_core import ErrorDetails

from resp_kv.config.text import read_text

NUMBER_MAX = 1e15
# A description completes the sentence "it is ...", with the field's default.
NUMBER = "number from 0 on, such as {:g}, without quotes; its unit is in its name"
Count = Annotated[int, Field(ge=0, lt=NUMBER_MAX, description=f"a whole {NUMBER}")]
Number = Annotated[float, Field(ge=0, lt=NUMBER_MAX, description=f"a {NUMBER}")]
Percent = Annotated[float, Field(gt=0, le=100, description="above 0 and at most 100, without quotes")]


class PolicyError(Exception):
    """All that is wrong with a policy file, a line each."""


class Section(BaseModel):
    """A name in the file has dashes where the field has underscores."""

    model_config = ConfigDict(frozen=True, strict=True, extra="forbid", validate_default=True,
                              alias_generator=lambda name: name.replace("_", "-"))


class Bounds(Section):
    least: Count = 3
    most: Count = 10

    @model_validator(mode="after")
    def check_order(self) -> Self:
        if not 1 <= self.least <= self.most:
            raise ValueError(f"least = {self.least} and most = {self.most}, but 1 <= least <= most must hold")
        return self


class Nodes(Bounds, extra="allow"):
    """`least` and `most` for all, and a table for each data centre that differs."""

    __pydantic_extra__: dict[str, Bounds] = Field(init=False)

    @model_validator(mode="before")
    @classmethod
    def inherit(cls, given: Any) -> Any:
        if not isinstance(given, dict):
            return given
        shared = {name: given[name] for name in Bounds.model_fields if name in given}
        return given | {dc: shared | table for dc, table in given.items() if isinstance(table, dict)}


class Capacity(Section):
    """Of a node of weight 1. 0: not known, then it does not count."""

    operations_per_second: Number = 0.0
    disk_gigabytes: Number = 0.0         # 0: as large as the file system that the node's data is on


class Aim(Section):
    """Parts of the capacity, in percent: how full nodes shall be after growing."""

    cpu_percent: Percent = 60.0          # of one core: a node serves its clients on one thread
    operations_percent: Percent = 60.0
    disk_percent: Percent = 70.0


class Grow(Section):
    after_seconds: Number = 60.0
    pause_seconds: Number = 300.0
    at_most_percent: Number = 50.0       # of the nodes there are, and at least one node


class Shrink(Section):
    after_seconds: Number = 900.0
    pause_seconds: Number = 900.0
    # Of the capacity that is left with one node less.
    below_percent: Annotated[Percent, Field(lt=100, description="above 0 and below 100")] = 50.0


class Policy(Section):
    provisioner: Literal["local", "kubernetes"] = Field(
        default="local", description="one of local, kubernetes")
    every_seconds: Annotated[Number, Field(gt=0, description="how often nodes are asked, such as 5")] = 5.0
    nodes: Nodes = Nodes()
    capacity: Capacity = Capacity()
    aim: Aim = Aim()
    grow: Grow = Grow()
    shrink: Shrink = Shrink()
    kubernetes: dict[str, Annotated[str, Field(pattern="^[^/]+/[^/]+$")]] = Field(
        default={}, description='a line for each data centre: dc1 = "NAMESPACE/STATEFULSET"')

    def bounds(self, dc: str) -> Bounds:
        return self.nodes.__pydantic_extra__.get(dc, self.nodes)

    @field_validator("shrink")
    @classmethod
    def check_gap(cls, shrink: Shrink, others: ValidationInfo) -> Shrink:
        aim = others.data.get("aim")       # absent if it has a mistake
        if aim and shrink.below_percent > (lowest := min(aim.cpu_percent, aim.operations_percent)):
            raise ValueError(f"below-percent = {shrink.below_percent:g} is above what nodes aim at "
                             f"({lowest:g}): the cluster would shrink and grow for ever")
        return shrink

    @field_validator("kubernetes")
    @classmethod
    def check_named(cls, names: dict[str, str], others: ValidationInfo) -> dict[str, str]:
        if others.data.get("provisioner") == "kubernetes" and not names:
            raise ValueError('this provisioner needs [kubernetes] with a line dc1 = "NAMESPACE/STATEFULSET"')
        return names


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
        return Policy.model_validate(tomllib.loads(text))
    except tomllib.TOMLDecodeError as error:
        raise PolicyError(f"this is not valid TOML: {error}") from None
    except ValidationError as error:
        raise PolicyError("\n".join(map(sentence_for, error.errors()))) from None


def sentence_for(error: ErrorDetails) -> str:
    *above, last = words = list(map(str, error["loc"]))
    name = ".".join(words)
    if error["type"] == "value_error":
        return f"{name}: {error['ctx']['error']}"
    section = type(getattr(Policy(), above[0])) if above else Policy
    if not issubclass(section, Section):
        section, last = Policy, above[0]
    fields = {str(field.alias): field for field in section.model_fields.values()}
    if last not in fields:
        near = [".".join([*above, word]) for word in difflib.get_close_matches(last, fields, 1)]
        return f"{name} is unknown" + (f", did you mean {near[0]}?" if near else
                                       f"; there are {', '.join(fields)}")
    if (meaning := fields[last].description) is None:
        return f"{name} is a section: [{name}], and its values in lines below it"
    return f"{name} = {error['input']!r}: it is {meaning.format(fields[last].default)}"
