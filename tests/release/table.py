"""The table that `make test-release` prints: a row for each file of long tests, and for each sweep."""

from collections import Counter

OUTCOMES = ("passed", "failed", "xfailed", "skipped", "waiting")


def table_of(results):
    """Return the table as text, and below it why tests have failed or were skipped."""
    parts = {}
    for result in sorted(results):
        parts.setdefault(part_of(result.test), []).append(result)
    rows = [("", *OUTCOMES, "seconds"), *[row_of(*part) for part in (*parts.items(), ("total", results))]]
    width = max(len(row[0]) for row in rows)
    lines = [f"{name:<{width}}" + "".join(f"{cell:>9}" for cell in cells) for name, *cells in rows]
    lines += [f"{result.outcome}: {result.test}: {result.reason}"
              for result in sorted(results) if result.outcome in ("failed", "xfailed")]
    skipped = Counter(result.reason for result in results if result.outcome == "skipped")
    return "\n".join(lines + [f"skipped {count}: {reason}" for reason, count in skipped.items()])


def part_of(test):
    file, _, name = test.removeprefix("tests/").partition("::")
    sweep = name.partition("[")[0].removeprefix("test_")
    return f"new seeds: {sweep}" if file == "release/sweeps.py" else file


def row_of(name, results):
    counts = Counter(result.outcome for result in results)
    seconds = round(sum(result.seconds for result in results))
    return name, *[counts[outcome] or "." for outcome in OUTCOMES], seconds
