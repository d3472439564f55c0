"""Counters of a node, and rates made of them.

What every command touches is counted by the compiled path (traffic.pyx, cluster/storage/keyspace.pyx) and
only shown here; what is rare is counted here. CONFIG RESETSTAT remembers the compiled counters as
they are instead of clearing them, because others (the rates, the expiry pacing) read them too.

A rate is the mean over a ring of samples, one a tick: 16 samples at 10 Hz look back 1.6 seconds.
"""

from collections import deque

from resp_kv.printable import printable

RATE_SAMPLES = 16
# The server's own error codes, which are counted however many codes scripts have invented.
ERROR_CODES = ("BUSY CLUSTERDOWN CROSSSLOT ERR EXECABORT IOERR LOADING MISCONF NOAUTH NOPERM NOQUORUM "
               "NOSCRIPT OOM TIMEOUT WRONGPASS WRONGTYPE").split()
ERROR_CODE_LETTERS_MAX = 31
INFO_SEPARATORS = str.maketrans(dict.fromkeys("#:,=\r\n", "_"))


class Rate:
    """Growth per second of a counter that is sampled now and then."""

    def __init__(self):
        self.samples = deque(maxlen=RATE_SAMPLES)
        self.value = self.time_ms = None

    def sample(self, value, now_ms):
        if self.time_ms is not None and now_ms > self.time_ms:
            self.samples.append((value - self.value) * 1000 / (now_ms - self.time_ms))
        self.value, self.time_ms = value, now_ms

    @property
    def per_second(self):
        return sum(self.samples) / RATE_SAMPLES


def since_reset(source, field):
    """A counter of the compiled path, as it has grown since the last reset."""

    def read(self):
        return getattr(getattr(self, source), field) - self.start.get(field, 0)

    return property(read)


class Stats:
    """Attributes have the names that INFO shows. `errors`: error code -> count."""

    total_commands_processed = since_reset("traffic", "commands")
    total_net_input_bytes = since_reset("traffic", "bytes_in")
    total_net_output_bytes = since_reset("traffic", "bytes_out")
    total_error_replies = since_reset("traffic", "errors")
    keyspace_hits = since_reset("shared", "hits")
    keyspace_misses = since_reset("shared", "misses")
    eviction_hits = since_reset("shared", "cache_hits")
    eviction_misses = since_reset("shared", "cache_misses")
    total_reads_processed = since_reset("traffic", "reads")
    total_writes_processed = since_reset("traffic", "writes")
    eventloop_cycles = since_reset("traffic", "turns")
    eventloop_duration_sum = since_reset("traffic", "turns_usec")
    expired_keys = since_reset("shared", "expired")

    COMPILED = (("traffic", ("commands", "bytes_in", "bytes_out", "errors", "reads", "writes", "turns",
                             "turns_usec")),
                ("shared", ("hits", "misses", "cache_hits", "cache_misses", "expired")))
    COUNTED_HERE = ("total_connections_received", "rejected_connections", "evicted_clients",
                    "unexpected_error_replies", "evicted_scripts", "client_query_buffer_limit_disconnections",
                    "client_output_buffer_limit_disconnections", "expired_subkeys", "dropped_commands",
                    "evicted_keys", "evicted_bytes")

    def __init__(self, traffic, shared):
        self.traffic, self.shared = traffic, shared
        self.commands, self.bytes_in, self.bytes_out = Rate(), Rate(), Rate()
        self.turns, self.turns_usec = Rate(), Rate()
        self.start = {}
        self.errors = {}
        self.clear_counted_here()

    def clear_counted_here(self):
        for name in self.COUNTED_HERE:
            setattr(self, name, 0)
        self.errors.clear()

    def reset(self):
        """CONFIG RESETSTAT."""
        self.clear_counted_here()
        for source, fields in self.COMPILED:
            for field in fields:
                self.start[field] = getattr(getattr(self, source), field)

    def note_error(self, code, count=1):
        """Count error replies by their code word; the list of codes has an end, as in Redis.

        A script chooses its own code, which then is a field name in INFO and a label of a metric. As in
        Redis, a long one counts as ERR, and separators become underscores."""
        if code not in self.errors:
            fits = 0 < len(code) <= ERROR_CODE_LETTERS_MAX
            code = printable(code.translate(INFO_SEPARATORS)) if fits else "ERR"
        if code in self.errors or len(self.errors) < ERROR_CODES_MAX or code in ERROR_CODES:
            self.errors[code] = max(0, self.errors.get(code, 0) + count)

    def count_errors(self, code, count):
        """Count errors that scripts have caught. As in Redis, they count as error replies. A negative
        `count` takes one back, because it has become the reply of its script."""
        self.traffic.errors += count
        self.note_error(code, count)
        if self.errors.get(code) == 0:
            del self.errors[code]

    def tick(self, now_ms):
        """Take one sample for the rates; the driver calls it about ten times a second."""
        self.commands.sample(self.traffic.commands, now_ms)
        self.bytes_in.sample(self.traffic.bytes_in, now_ms)
        self.bytes_out.sample(self.traffic.bytes_out, now_ms)
        self.turns.sample(self.traffic.turns, now_ms)
        self.turns_usec.sample(self.traffic.turns_usec, now_ms)

    @property
    def instantaneous_ops_per_sec(self):
        return int(self.commands.per_second)

    @property
    def instantaneous_eventloop_duration_usec(self):
        return int(self.turns_usec.per_second / max(1, self.turns.per_second))

    @property
    def instantaneous_input_kbps(self):
        return self.bytes_in.per_second / 1024

    @property
    def instantaneous_output_kbps(self):
        return self.bytes_out.per_second / 1024


ERROR_CODES_MAX = 128
