"""The outside world as the commands see it: nothing here does anything.

The shell hands the node a subclass that owns processes, clocks, threads and files; tests without
sockets use this one. A token is what a started piece of work answers with: it has `done` (bool)
and `error` (None or the text of what went wrong), and some work has a `value`.
"""

from typing import NamedTuple

from resp_kv.node.host_parts import Processes, ScriptReports, ScriptsElsewhere
from resp_kv.node.sync_times import SyncTimes


class Token:
    """Work that was started. `done` is set last."""

    __slots__ = ("done", "error", "value")

    def __init__(self, done=False, error=None, value=None):
        self.done, self.error, self.value = done, error, value


class Timer:
    """`callback` is called once, unless it is cancelled."""

    def __init__(self, callback=None):
        self.callback = callback

    def cancel(self):
        self.callback = None


class OldDump(NamedTuple):
    """A file under the name `dbfilename`, and when it was written, in Unix seconds."""

    path: str
    written_s: int


class Host:
    startup_rss_bytes = 0            # at the start, without the data
    copying = False                  # the last save or flush makes a checkpoint, too
    processes: Processes | None = None                 # if this node is one of several `processes`
    own_script: ScriptReports | None = None            # on a cluster, as is the next
    remote_scripts: ScriptsElsewhere | None = None

    def call_later(self, delay_ms, callback):
        """Call it as a turn of its own; a Timer."""
        return Timer(callback)

    def call_after_timeout(self, delay_ms, callback):
        """As `call_later`, but a long delay may end up to a tenth of a second late."""
        return self.call_later(delay_ms, callback)

    def saved_functions(self):
        """{name of a library: (stamp, code or None)} of the last `save_functions`."""
        return {}

    def save_functions(self, libraries):
        """Keep the libraries with the data."""

    def read_users(self):
        """The text of the file that aclfile names. Raises UsersError."""
        return b""

    def save_users(self, text):
        """Write that file."""

    def serve_while_busy(self):
        """A script runs for long: tell the others, and hear whether somebody ends it."""

    def save_seconds(self):
        """(how long the last save or flush took, how long the one under way has), -1 for none."""
        return -1, -1

    @property
    def last_save_ms(self):
        """When everything was last known to be in tables."""
        return 0

    def old_dump(self):
        """Return the OldDump that stands in the way of SAVE and BGSAVE, or None."""
        return None

    def note_saved(self):
        """Everything is in tables now."""

    def shutdown(self, save, now, force, abort):
        """Stop the server (save None: as configured). `abort`: True if a stop was called off."""
        return False

    def may_enter(self, address):
        """Whether somebody from there may talk to the node at all."""
        return True

    def end_at_once(self):
        """End the process as it is."""

    def rehearse_restart(self):
        """A Token whose error says why the node would not start again."""
        return Token(done=True)

    def restart(self):
        """Stop, and start again."""

    def flush(self):
        """Start moving what is in memory to tables. False when that is under way already."""
        return True

    @property
    def saving(self):
        """Whether a save or a flush is under way."""
        return False

    def save(self):
        """Start a flush and then a checkpoint, or join the one under way; a Token."""
        return Token(done=True)

    def begin_backup(self, moment_ms):
        """Start a copy of all as it is at that time (0: now); a Token with (moment_ms, this node's hlc when
        the copy was made)."""
        return Token(done=True, value=(moment_ms, 0))

    def cut_backup(self, moment_ms, hlc):
        """Add the log, up to `hlc` at least; a Token with (first segment behind the tables, number of the
        last write, [(file, bytes, ns of its last change), ...])."""
        return Token(done=True, error="there is no such copy")

    def read_backup(self, moment_ms, name, offset, count):
        """Start reading from a file of that copy; a Token with bytes, fewer at its end."""
        return Token(done=True, error="there is no such copy")

    def end_backup(self, moment_ms):
        """Forget that copy; a Token."""
        return Token(done=True)

    def send_dump(self, client, request, libraries):
        """Start sending a client the RDB file of a DumpRequest, with the code of these libraries; a Token. It
        has an error only if nothing of the file was sent."""
        return Token(done=True, error="this node has no files")

    def scrub(self, starts):
        """Return how far the check of all tables is, and what is damaged, by name; start one first."""
        return {}

    def reclaim(self, starts, stops):
        """Start or stop freeing dead data. Return how far that is, and what is dead, by name."""
        return {}

    def sync(self):
        """Start an fsync of the log as it is now; a Token."""
        return Token(done=True)

    def ask_server(self, address, greeting, commands, timeout_ms):
        """Start sending commands to (host, port), behind those of `greeting`; a Token with the line that
        answers each. If the greeting is refused none is sent, and that error answers all."""
        return Token(done=True, error="IOERR this node has no network")

    def count_targets(self):
        """Connections that `ask_server` keeps open."""
        return 0

    def walk(self, store, walk):
        """Start showing a Walk (cluster/storage/store.pyx) its records; a Token."""
        work = store.walk(walk)
        work.run()
        work.close()
        return Token(done=True, error=walk.error)

    def forget_key_counts(self):
        """Many keys are gone at once."""

    def count_keys(self):
        """Bring `key_counts` up to date, if that is affordable. A Token if it is worth waiting, else None."""

    def key_counts(self, only_shown=False):
        """{physical database: (keys, with a deadline, sum of ms to live)}; may be a little old.

        `only_shown`: of the slots that this node is the master of. None: not known yet. Never waits.
        """
        return None

    def engine_stats(self):
        """Name -> number or text, as INFO's section Engine shows them."""
        return {}

    def loop_stats(self):
        """Name -> number or text, as INFO's section Loop shows them."""
        return {}

    def sync_times(self) -> SyncTimes:
        return SyncTimes()

    def count_links(self):
        """Connections with other nodes."""
        return 0

    def link_buffer_bytes(self):
        """Return the memory of the buffers of these connections."""
        return 0

    def sentinel_master(self, local_host: str) -> tuple[str, int] | None:
        """Return the host and port of the first master that a Sentinel names to a client which has come to
        `local_host`, if there is one."""
        return None

    def sentinel_client_bytes(self):
        """Return the memory of the connections to the Sentinel port."""
        return 0

    def peer_bytes(self):
        """Bytes sent to other nodes and bytes received from them, each by member number."""
        return {}, {}

    def rss_bytes(self):
        return 0

    def cpu_times(self):
        """(system, user, children's system, children's user) seconds."""
        return (0.0, 0.0, 0.0, 0.0)

    def loop_times(self):
        """(system, user) seconds of the thread that serves clients, which is the caller's."""
        return (0.0, 0.0)

    def disk_space(self):
        """(free for us, all) bytes of the file system that holds the data."""
        return (0, 0)

    def certificate_expiries(self) -> dict[str, int]:
        """Return, by directive, the Unix time at which the first certificate in use from its file expires."""
        return {}

    def clients_allowed(self):
        """What the limit of open files leaves of maxclients, or None."""

    def refuse_client(self, address):
        """Why a new client must not come in, or None."""
        return None

    def describe_client(self, client, sock, address):
        """Give a new client the addresses that CLIENT LIST shows."""

    def output_too_large(self, client):
        """Whether its unsent replies are over client-output-buffer-limit."""
        return False

    def close_client(self, client):
        """Close another client's connection now."""

    def wake_paused(self):
        """CLIENT PAUSE has ended or changed: run what was held back."""

    def wake_writers(self):
        """Writes that have waited for their quota may go on."""

    def eviction_stats(self):
        """Return the fields of INFO that eviction measures."""
        return {"eviction_used_bytes": 0, "eviction_cache_bytes": 0, "eviction_warning": ""}

    def database_map_changed(self, numbers):
        """SWAPDB: physical numbers of the logical databases, to be kept with the data."""

    def undo_file(self):
        """Return what takes those numbers and the libraries back if a crash loses the rest of their
        transaction (shell/undo_file.py), or None if neither is kept."""
