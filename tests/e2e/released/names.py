"""Print as JSON the part of the public surface that can be read from the code (see surface.py).

This file runs under the Python of any checkout, so it imports nothing from `tests`.
"""

import importlib
import inspect
import json

import typer

from resp_kv.cli.app import app

try:
    from resp_kv.config.directives import DIRECTIVES
except ImportError:
    from resp_kv.directives import DIRECTIVES  # aec4b5b

# The documented names, and the modules with the classes that their methods take and return.
MODULES = ("engine", *[f"engine.{name}" for name in "batch disk errors options record snapshot".split()],
           "resp_kv.client",
           *[f"resp_kv.client.{name}" for name in "aio codec errors resolvers sync".split()])
INTERNAL = {"make_scan", "make_snapshot", "make_memtable", "make_segment", "start_numbers", "take_number"}
# Tried on every directive, beside the words of an enumeration.
VALUES = ("", "0", "1", "2", "-1", "100", "15000", "1000000", "1mb", "1gb", "yes", "no", "QUORUM")


def directives():
    for name, row in DIRECTIVES.items():
        values = [text for text in (*VALUES, *getattr(row.kind, "choices", ())) if accepts(row.kind, text)]
        yield f"directive {name}", ["CONFIG SET"] * row.mutable + [f"={text}" for text in values]


def accepts(kind, text):
    try:
        kind.parse_text(text, {})
    except (ValueError, OSError):
        return False
    return True


def command_line(command, name):
    options = [each for each in command.params if each.param_type_name == "option"]
    yield f"flags of {name}", [flag for option in options for flag in (*option.opts, *option.secondary_opts)]
    yield f"arguments of {name}", [each.name for each in command.params if each not in options]
    for word, inner in getattr(command, "commands", {}).items():
        yield from command_line(inner, f"{name} {word}")


def python_names(name):
    try:
        module = importlib.import_module(name)
    except ImportError:
        return
    names = getattr(module, "__all__", None) or [
        each for each, value in vars(module).items() if is_public(each) and is_defined_in(module, value)]
    yield f"names in {name}", sorted(names)
    for each in names:
        yield from members(f"{name}.{each}", getattr(module, each))


def is_public(name):
    return not name.startswith("_") and name not in INTERNAL


def is_defined_in(module, value):
    """Numbers count, since they do not tell where they come from."""
    return isinstance(value, int) or getattr(value, "__module__", None) == module.__name__


def members(name, value):
    if callable(value):
        yield from parameters(name, value)
    if inspect.isclass(value):
        ours = [base for base in value.__mro__ if base.__module__.startswith(("engine", "resp_kv"))]
        names = sorted({each for base in ours for each in vars(base) if is_public(each)})
        yield f"names in {name}", names
        yield f"bases of {name}", [base.__name__ for base in value.__mro__[1:-1]]
        for each in names:
            if callable(getattr(value, each)):
                yield from parameters(f"{name}.{each}", getattr(value, each))


def parameters(name, function):
    try:
        found = inspect.signature(function).parameters.values()
    except ValueError:                     # a compiled function without a signature
        return
    yield f"parameters of {name}", [each.name for each in found if each.kind != each.KEYWORD_ONLY]
    yield f"keywords of {name}", [each.name for each in found if each.kind == each.KEYWORD_ONLY]


if __name__ == "__main__":
    print(json.dumps(dict([*directives(), *command_line(typer.main.get_command(app), "resp-kv"),
                           *[entry for name in MODULES for entry in python_names(name)]])))
