from cluster.collections.deadline_index import FieldSchedule

class DueHashes:
    found: FieldSchedule
    def __init__(self, slots: bytearray | None = ...) -> None: ...
