"""What `status`, `doctor` and `scrub` say about damaged blocks."""

from collections.abc import Iterator, Mapping


def complaints_about_damage(address: str, info: Mapping[str, str]) -> Iterator[str]:
    if info.get("damage"):
        yield f"{address} has damaged data: {info['damage']}"
    if int(info.get("damage_doubtful", 0)):
        yield (f"{address} has had damage where another replica had lost records, too. A write that only "
               "these had is gone: its log names the slots. This is shown until the node restarts")


def advice_about_damage(address: str, info: Mapping[str, str]) -> Iterator[str]:
    if count := int(info.get("damage_found", 0)):
        yield (f"check the disk and the memory of {address}: it has found damage in {count} "
               f"place{'s' * (count != 1)} since its start")
