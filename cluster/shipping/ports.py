"""What table transfers need of the outside world. The shell fills this in (resp_kv/shell/shipping/), and the
simulator has a Carrier of its own. Keys are those of frames, in which items lie among the keys."""

from collections.abc import Callable
from typing import Any, NamedTuple, Protocol

Range = tuple[bytes, bytes]
Write = Callable[[int, bytes], None]       # takes a piece of the table of keys (0) or of items (1)


class Job(Protocol):
    """Work on a snapshot, which is taken when the job is made and released by `close`."""

    def run(self) -> Any:
        """In any thread. Raises StoreError."""

    def abort(self) -> None:
        """Make `run` end soon. In any thread."""

    def close(self) -> None: ...


class Outlined(NamedTuple):
    cells: bytes
    end: bytes


class Exported(NamedTuple):
    """All records before `stop` are dealt with. Those from there up to `resume` cannot be read."""

    left_bytes: int                        # an estimate of what the rest of the partition would take
    stop: bytes
    resume: bytes
    differing: bytes                       # a byte for each cell


class Sifted(Protocol):
    """See Sieve in resp_kv/shell/shipping/walks.pyx."""

    parcel: bytes
    rest: bytes | None
    collections: dict[bytes, int]
    new_records: int
    new_bytes: int
    redundant_bytes: int
    newest_hlc: int
    is_stale: bool


class Shipment(Protocol):
    """The tables of one answer, on their way into the store. All methods raise StoreError."""

    received_bytes: int

    def write(self, table: int, piece: bytes) -> None:
        """In any thread."""

    def begin_check(self, start: bytes, cells: bytes, exported: Exported, line_hlc: int) -> Job:
        """Return the job that reads all records, and gives a Sifted. Raises ValueError for a wrong answer."""

    def begin_packing(self, start: bytes | None, packs_new: bool) -> Job:
        """Return the job that gives the Sifted with the next parcel."""

    def begin_saving(self, rewrites: bool) -> Job:
        """Return the job that syncs the tables. If it `rewrites`, it leaves out what is redundant."""

    def has_late_writes(self) -> bool:
        """Return whether keys of the tables may have been written since they were checked or merged."""

    def add_late(self, keys: list[bytes]) -> None:
        """Treat these stored keys as if they had been written."""

    def take_late(self, count: int) -> bytes:
        """Return the tables' records for so many of those keys, as a parcel."""

    def note_merged(self, parcel: bytes) -> None:
        """The replica has just applied these records, so its versions must win over those of the tables."""

    def may_ingest(self) -> bool: ...

    def ingest(self) -> None: ...

    def make_durable(self) -> None:
        """Do so here and now, in the turn of the ingestion."""

    def is_durable(self) -> bool:
        """Return whether the ingestion is, and work towards that."""

    def close(self) -> None:
        """Remove what was not ingested."""


class Tables(Protocol):
    def shipment_bytes_max(self) -> int:
        """Return how large a shipment the store has room for, or 0."""

    def size_of(self, start: bytes, end: bytes) -> int: ...

    def sequence(self) -> int:
        """Return the number of the store's last range delete, or 0. Tables for it are made with that."""

    def begin_outline(self, start: bytes, end: bytes, line_hlc: int, bytes_max: int, cell_bytes: int) -> Job:
        """Its result is an Outlined."""

    def begin_export(self, request: Any, line_hlc: int, bounds: Range, write: Write,
                     around_damage: bool) -> Job:
        """Its result is an Exported. Raises ValueError for a wrong Request. `around_damage` leaves out the
        table that an earlier export has found damaged in this range."""

    def receive(self) -> Shipment: ...


class Carrier(Protocol):
    """Threads, and connections beside the links. Callbacks get (result, None) or (None, a sentence), once
    and in a later turn."""

    def run(self, job: Job, done: Callable[[Any, str | None], None]) -> None:
        """Run a job and close it."""

    def pull(self, member: int, request: bytes, write: Write,
             done: Callable[[Any, str | None], None]) -> Callable[[], None]:
        """Have a member's Source serve a request, whose answer is the result. Return what cancels that."""
