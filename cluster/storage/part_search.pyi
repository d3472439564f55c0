class PartSearch:
    found: dict[bytes, tuple[int, int, int]]
    ranges: list[tuple[bytes, bytes]]
    error: Exception | None
    def __init__(self, slots: list[int]) -> None: ...
