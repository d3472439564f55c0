"""What a job has done besides computing its reply, for the node of its clients.

A client expects MONITOR, SLOWLOG, the statistics and its invalidations at the node that it is connected to,
although a leader runs its commands. The leader may also run a job several times, and fail to commit it. So
each run fills a Report, and only that of the run that counts travels, in front of the reply:

    reply with a report := "|" size CRLF line* CRLF reply
    line                := a RESP array of bulk strings: kind, number, word*

An empty report is left out. messages/reports.py lists the kinds of lines, and acts on all but the counts.
"""

from resp_kv.resp.encoding cimport write_command
from resp_kv.resp.writer cimport ReplyBuffer

from resp_kv.messages.reports import CALLS, CHANGES, ERRORS, FAILED, REJECTED, TIME
from resp_kv.resp.encoding import decoded_commands

REPORTS_TIMES = True               # not in the simulator, where a seed has to give the same frames each time
cdef dict rows_by_name = {}


cdef Report begin_report(node, bint is_logged):
    """Return the Report for a run that begins now. `Report.end_run` must follow."""
    cdef Report report = Report.__new__(Report)
    report.observers, report.is_logged, report.began_ns = node.observers, is_logged, monotonic_ns()
    report.observers.report = report
    if report.observers.observed_in_jobs:
        report.is_observed = True
        report.observers.reports.stamp_last_run()
        node.traffic.observed = report.observers.observed_in_jobs
    return report


cdef class Report:
    cdef int count_call(self, Command row) except -1:
        if self.calls is None:
            self.calls = {}
        self.calls[row] = self.calls.get(row, 0) + 1
        return 0

    cdef int count(self, bytes kind, str name, int change) except -1:
        if self.counts is None:
            self.counts = {}
        self.counts[kind, name] = self.counts.get((kind, name), 0) + change
        return 0

    cdef int note_time(self, uint64_t nsec) except -1:
        if REPORTS_TIMES:
            self.add(TIME, [b"%d" % nsec])
        return 0

    def add(self, bytes kind, list words, bint is_own=True):
        """Add a line about the command that is running, or about one that is not the job's own."""
        if self.records is None:
            self.records = []
        self.records.append([kind, b"%d" % (self.position if is_own else -1), *words])

    def add_lines(self, list lines):
        self.records = lines if self.records is None else self.records + lines

    cdef int end_run(self) except -1:
        self.observers.report = None
        if self.is_observed:
            self.observers.update()
        return 0

    cdef list lines(self):
        cdef Command row
        cdef list lines = []
        if self.calls is not None:
            for row, count in self.calls.items():
                lines.append([CALLS, b"%d" % count, row.name.encode()])
        if self.counts is not None:
            for (kind, name), count in self.counts.items():
                if count:
                    lines.append([kind, b"%d" % count, name.encode(errors="surrogateescape")])
        return lines

    cdef list committed(self, int origin, bint has_messages):
        """Announce the changes of a job that has been committed, and return the lines for its reply, or None.

        `origin` is the member that has sent the job, or -1 for this node. `has_messages` says that the job
        has just published something, or answered a blocked client."""
        cdef bint needs_fence = has_messages and origin >= 0
        if self.calls is None and self.counts is None and self.records is None and not needs_fence:
            return None
        cdef list lines = self.lines()
        if self.records is not None or needs_fence:
            lines += self.observers.reports.committed(self.records or [], origin, needs_fence)
        return lines

    cdef bytes for_receipt(self, bytes reply, Py_ssize_t bytes_max):
        """Return the reply with the report, if that fits, as it is to outlast a failure of the leader. The
        replicas tell of the changes then."""
        if self.calls is None and self.counts is None and self.records is None:
            return reply
        cdef bytes both = joined(
            self.lines() + [line for line in self.records or () if line[0] not in CHANGES], reply)
        return both if len(both) <= bytes_max else reply


cdef bytes joined(list lines, bytes reply):
    """Return a reply with the lines of a report, if there are any, in front of it."""
    if not lines:
        return reply
    cdef ReplyBuffer out = ReplyBuffer.__new__(ReplyBuffer)
    for line in lines:
        write_command(out, line)
    return b"|%d\r\n%b\r\n" % (out.size, out.start[:out.size]) + reply


cpdef tuple split_report(bytes reply):
    """Return the lines of a reply's report, and the reply without it."""
    if not reply.startswith(b"|"):
        return [], reply
    cdef Py_ssize_t start = reply.index(b"\n") + 1, end = start + int(reply[1:start - 2])
    return decoded_commands(reply[start:end])[0], reply[end + 2:]


def with_lines(bytes reply, list lines):
    """Return a reply with more lines at the end of its report."""
    earlier, reply = split_report(reply)
    return joined(earlier + lines, reply)


cpdef int deliver(node, job, bytes reply, error, then) except -1:
    """End a job at the node of its clients: call `then(reply, error)`, and act on the report, if any."""
    cdef list lines = None
    if reply is not None and reply.startswith(b"|"):
        lines, reply = split_report(reply)
    return deliver_apart(node, job, lines, reply, error, then)


cdef int deliver_apart(node, job, list lines, bytes reply, error, then) except -1:
    """The same for a job that has run here, whose reply need not be copied to join its report."""
    cdef list records = count_all(node, lines) if lines else []
    if records or node.observers.expects_reports:
        node.observers.reports.received(job, records, then, reply, error)
    else:
        then(reply, error)
    return 0


cdef list count_all(node, list lines):
    """Add the counts among the lines of a report to the node's statistics, and return the other lines."""
    cdef list others = [], line
    cdef bytes kind
    cdef Command row
    cdef uint64_t count
    for line in lines:
        kind = line[0]
        if kind == CALLS or kind == FAILED or kind == REJECTED:
            row, count = row_named(node, line[2]), int(line[1])
            if kind == CALLS:
                row.calls += count
                node.traffic.commands += count
            elif kind == FAILED:
                row.failed_calls += count
            else:
                row.rejected_calls += count
        elif kind == ERRORS:
            node.stats.count_errors(line[2].decode(errors="surrogateescape"), int(line[1]))
        else:
            others.append(line)
    return others


cdef Command row_named(node, bytes name):
    cdef Command row = rows_by_name.get(name)
    if row is None:
        parent, _, child = name.partition(b"|")
        row = rows_by_name[name] = node.commands[parent].subcommands[child] if child else node.commands[name]
    return row
