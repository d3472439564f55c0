"""The public home of `Record`, which reads return and `Engine.put_record` takes, and of its kinds."""

from engine.entries.record import DELETE, PUT, RANGE_DELETE, Record, as_bytes

__all__ = ["DELETE", "PUT", "RANGE_DELETE", "Record", "as_bytes"]
