"""What a client has said with REPLCONF and PSYNC, before its SYNC."""

from dataclasses import dataclass


@dataclass(slots=True)
class DumpRequest:
    takes_mark: bool = False           # the end of the file may be marked, in place of a length
    is_rdb_only: bool = False          # it expects no stream of commands behind the file
    acts_as_replica: bool = False      # it has sent something that only a replica sends
    wants_keys: bool = True
    wants_functions: bool = True

    @property
    def wants_stream(self) -> bool:
        """redis-cli before 6.2 does not say `rdb-only`, and `redis-cli --replica` asks for no keys."""
        return not self.is_rdb_only and (self.acts_as_replica or not self.wants_keys)
