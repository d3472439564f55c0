"""The table and the picture of the applications benchmark show what was measured."""

import json
import xml.etree.ElementTree as xml

import pytest

from benchmarks.cluster.applications import groups
from benchmarks.cluster.picture import COLORS, LEFT, LONGEST_BAR
from benchmarks.cluster.summary import main

CPU_USEC = {"redis": 10, "resp-kv": 40, "kvrocks": 20}


def run_of(stores, errors=0):
    return {"groups": {
        title: {case.name: [{"cpu_usec": CPU_USEC[case.store], "rate": 1 / CPU_USEC[case.store],
                             "errors": errors, "misses": None}] for case in cases if case.store in stores}
        for title, cases in groups().items()}}


@pytest.mark.parametrize("stores, cell", [(CPU_USEC, "40 / 10 / 20"), (["redis", "resp-kv"], "40 / 10")])
def test_the_last_run_is_shown(tmp_path, capsys, stores, cell):
    (runs := tmp_path / "runs").write_text(f"{{}}\n{json.dumps(run_of(stores))}\n")
    main([str(runs), "--picture", str(tmp_path / "picture")])
    printed = capsys.readouterr().out
    assert f"| INCR | {cell} |" in printed and "| BullMQ's jobs a second | 0.25 |" in printed
    bars = [(rect.get("fill"), float(rect.get("width"))) for rect in xml.parse(tmp_path / "picture").iter()
            if rect.tag.endswith("rect") and float(rect.get("x", 0)) >= LEFT]
    assert bars.count((COLORS["resp-kv"], LONGEST_BAR)) == 37
    assert bars.count((COLORS["Kvrocks"], LONGEST_BAR / 2)) == (36 if "kvrocks" in stores else 0)


@pytest.mark.parametrize("run, reason", [({}, "--only applications"), (run_of(CPU_USEC, 1), "error replies")])
def test_an_incomplete_or_failed_run_is_refused(tmp_path, capsys, run, reason):
    (runs := tmp_path / "runs").write_text(json.dumps(run))
    with pytest.raises(SystemExit, match="1"):
        main([str(runs), "--picture", str(tmp_path / "picture")])
    assert reason in capsys.readouterr().err and not (tmp_path / "picture").exists()
