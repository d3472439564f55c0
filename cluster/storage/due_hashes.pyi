from cluster.collections.deadline_index import FieldSchedule

class DueHashes:
    found: FieldSchedule
