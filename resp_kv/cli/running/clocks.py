"""What `status` and `doctor` say about a node whose system clock differs from the cluster's time."""

from collections.abc import Iterator, Mapping


def complaints_about_clock(address: str, info: Mapping[str, str]) -> Iterator[str]:
    """Yield a sentence if the node, whose INFO this is, corrects its system clock."""
    if correction_ms := int(info.get("clock_correction_ms", 0)):
        yield f"{address} has a system clock that is {-correction_ms} ms off: check chrony or ntpd"
