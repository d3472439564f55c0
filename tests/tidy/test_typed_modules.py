"""A Python module that is compiled with a .pxd has all the names of its source.

Cython accepts an attribute that the .pxd forgets, and hides a `cdef` method from Python. Either would fail
only when its line runs, which may be on a rare path.
"""

import ast
import importlib
import inspect
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
TYPED = sorted(path.with_suffix(".py") for package in ("engine", "cluster", "resp_kv")
               for path in (ROOT / package).rglob("[!_]*.pxd") if path.with_suffix(".py").exists())


def attributes_set_in(definition):
    return {node.attr for node in ast.walk(definition) if isinstance(node, ast.Attribute)
            and isinstance(node.ctx, ast.Store) and getattr(node.value, "id", None) == "self"}


def functions_in(definition):
    return {node.name for node in definition.body if isinstance(node, ast.FunctionDef)}


@pytest.mark.parametrize("path", TYPED, ids=lambda path: path.stem)
def test_every_function_and_attribute_can_be_reached_from_python(path):
    module = importlib.import_module(".".join(path.relative_to(ROOT).with_suffix("").parts))
    source = ast.parse(path.read_text())
    assert module.__file__.endswith(".so")
    assert "readonly" not in path.with_suffix(".pxd").read_text()
    assert functions_in(source) <= set(dir(module))
    for definition in source.body:
        if isinstance(definition, ast.ClassDef):
            compiled = getattr(module, definition.name)
            assert functions_in(definition) <= set(dir(compiled)), definition.name
            if not compiled.__dictoffset__:
                declared = {name for name, _ in inspect.getmembers(compiled, inspect.isdatadescriptor)}
                assert attributes_set_in(definition) <= declared, definition.name
