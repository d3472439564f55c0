"""The Job of a batch (pipeline/batches.pyx): the commands of one turn, as bytes, for one leader.

    text    := (command | transaction)+           each line is a RESP array
    transaction := ["multi", count] command*
    reply   := an array with one element for each command or transaction

The leader parses the text once, and calls each command's body with its words where they lie. The bodies write
to one buffer, which is sent when the batch's entry is complete.

A batch expects to find its keys at hand, so it reads none ahead, and in a whole database it locks only those
that it writes. If it has to wait for one after all, it asks for all that it names, and runs again. Without
the read lease, a batch with a script asks for those before its first run.

In a whole database a batch may end early, because its replies, its writes or its run have become long. Its
sender then sends the rest, unless their client has left too long ago. Any other batch is refused if it is too
large, and its sender divides it.
"""

from cluster.atomic.execution cimport Execution
from cluster.atomic.view cimport View
from cluster.bus.roster cimport Roster
from cluster.placement.keys cimport (
    DATABASE_AT, KEY_BYTES_MAX, PREFIX_BYTES, SLOTS, encode_key, stored_key, unit_of)
from cluster.storage.database cimport Database
from cluster.storage.store cimport PREFETCH_MAX, Span
from cluster.versions.parcels cimport reserve
from cpython.bytes cimport PyBytes_FromStringAndSize
from libc.stdint cimport int64_t, uint8_t, uint32_t, uint64_t
from libc.stdlib cimport free
from libc.string cimport memcmp, memcpy
from resp_kv.commands.call cimport MUST_WAIT, SHORT_REPLY_BYTES, check_written
from resp_kv.commands.hot_keys.counter cimport KeyCounter
from resp_kv.commands.index cimport CommandIndex
from resp_kv.commands.row cimport BLIND, BY_SHA, CONDITIONAL, KEYLESS, ONE_KEY, QUICK, SCRIPT
from resp_kv.node.traffic cimport WRITES_OBSERVED
from resp_kv.resp.encoding cimport write_command
from resp_kv.resp.numbers cimport parse_integer
from resp_kv.resp.parser cimport COMPLETE, Parser
from resp_kv.resp.writer cimport ReplyBuffer
from resp_kv.routing.access cimport OVERWRITES, UPDATES, Access
from resp_kv.routing.execute.command_keys cimport are_together, known_row, may_go_without_keys, named_by
from resp_kv.routing.execute.job cimport database_after, may_have_effects, only_overwrites, traits_of

from cluster.bus.wire import BadFrame
from cluster.errors import NeedsDisk, StoreError
from cluster.quorum.failure import refusal
from cluster.versions.causal import LateContext
from resp_kv.commands import load
from resp_kv.commands.reply_limit import check_reply, error_beyond_limit
from resp_kv.errors import CommandError, ProtocolError
from resp_kv.messages.reports import UNDONE
from resp_kv.resp.sizes import is_short
from resp_kv.resp.values import NO_REPLY, OK, Encoded

cdef enum:
    PART_REPLY_BYTES = 512 << 10       # after which a batch ends early; a receipt has room for twice as much
    REPLY_BYTES_MAX = 8 << 20          # of a batch that cannot
    PART_WRITTEN_BYTES = 512 << 10     # the same two limits for what it writes
    WRITTEN_BYTES_MAX = 8 << 20
    PART_MS = 100                      # after which a batch ends early
    RUNS_MAX = 16                      # each run repeats all commands before the one that had to read more
    SHORT_KEY_BYTES = 122              # longer ones are not prefetched

DAMAGED = "a damaged batch of commands"
TOO_LARGE = refusal("ERR the replies of these commands are too large to go together")
WRITES_TOO_MUCH = refusal("ERR these commands write too much to go together")
READS_TOO_OFTEN = refusal("ERR these commands read too many keys one by one to go together")

cdef Parser parser = Parser(1 << 30)
cdef CommandIndex index = CommandIndex(load())
cdef Command MULTI_ROW = load()[b"multi"]


cdef BatchJob make_batch_job(bytes text, bytes key, int db, int resp, home, Levels levels):
    """Return the job of a text whose first command has the stored `key`."""
    cdef BatchJob job = BatchJob.__new__(BatchJob)
    job.begin(None, None, db, resp, home, levels)
    job.text, job.stored, job.is_batch = text, [key], True
    return job


def own_batch_job(bytes text, bytes key, int db, Levels levels):
    """The same for commands of the node itself, whose keys are in one partition."""
    cdef BatchJob job = make_batch_job(text, key, db, 2, None, levels)
    job.parse()
    return job


cdef class BatchJob(Job):
    def __dealloc__(self):
        free(self.line_bytes.at)
        free(self.word_bytes.at)

    # -- running ------------------------------------------------------------------------------

    cpdef object run_for(self, CommandContext context, view):
        """Return the Encoded array of replies. Each command has max-reply-bytes to itself."""
        cdef ReplyBuffer out = ReplyBuffer.__new__(ReplyBuffer)
        cdef Py_ssize_t at = 0, answered = 0, prefetched = 0, checked_bytes = 0, written_bytes, before
        cdef const Line* line
        cdef uint64_t end_ms = clock_ms(view) + PART_MS if self.count > 1 and self.is_whole() else 0
        if self.count > 1 and (<Execution>(<View>view).execution).runs > RUNS_MAX:
            raise StoreError(READS_TOO_OFTEN)
        out.resp3, context.reply, context.may_wait = self.resp == 3, out, False
        while at < self.line_count:
            if out.size > PART_REPLY_BYTES and self.is_whole():
                break
            if out.size > REPLY_BYTES_MAX:
                raise StoreError(TOO_LARGE)
            if (<View>view).overlay.counted_bytes > checked_bytes + PART_WRITTEN_BYTES:
                checked_bytes, written_bytes = (<View>view).overlay.counted_bytes, view.written_bytes()
                if written_bytes > PART_WRITTEN_BYTES and self.is_whole():
                    break
                if written_bytes > WRITTEN_BYTES_MAX:
                    raise StoreError(WRITES_TOO_MUCH)
            if at >= prefetched and self.count > 1:
                self.prefetch(context, at)
                prefetched = at + PREFETCH_MAX
            before, line = out.size, &self.lines[at]
            at = self.run_reply(context, at)
            if answered and out.size > 2 * PART_REPLY_BYTES and self.is_whole() and is_read(line):
                out.truncate(before)       # it goes again, so that the receipt of the others is kept
                break
            answered += 1
            (<View>view).overlay.has_run_script = context.instant.scripts != 0
            if self.wakeups is not None:
                self.wakeups.after_command()
            if end_ms and not is_quick(line) and clock_ms(view) > end_ms:
                break
        if answered < self.count:
            context.report.add(UNDONE, [])
        return Encoded(array_of(answered, out))

    cdef Py_ssize_t run_reply(self, CommandContext context, Py_ssize_t at) except -1:
        """Run the command or the transaction that begins at a line. Return the line behind it. The
        replies of a transaction share max-reply-bytes, as `run_within_limit` describes."""
        cdef Py_ssize_t end = at + 1 + self.lines[at].queued, i
        if self.lines[at].row != NULL:
            self.run_command(context, &self.lines[at])
            end_command(self, context, &self.lines[at])
            return end
        cdef ReplyBuffer out = context.reply
        cdef Py_ssize_t start = out.size, before, bytes_max = 0
        cdef Command row
        out.header(c"*", end - at - 1)
        for i in range(at + 1, end):
            row, before = <Command>self.lines[i].row, out.size
            if not (bytes_max and "readonly" in row.flags):
                self.run_command(context, &self.lines[i])
            end_command(self, context, &self.lines[i])
            if not bytes_max and out.size - start > SHORT_REPLY_BYTES:
                bytes_max = exceeded_limit(context, out.size - start)
            if bytes_max:
                replace_reply(out, before, row, bytes_max)
        return end

    cdef int run_command(self, CommandContext context, const Line* line) except -1:
        return run_words(context, <Command>line.row, self.words + line.first_word, line.argc)

    cdef void prefetch(self, CommandContext context, Py_ssize_t first) noexcept:
        """Have the records of the next commands' first keys come into the processor's cache together."""
        cdef uint8_t[PREFETCH_MAX][PREFIX_BYTES + SHORT_KEY_BYTES] stored
        cdef Span[PREFETCH_MAX] spans
        cdef const Line* line
        cdef const Arg* key
        cdef int count = 0
        for line in self.lines[first:min(first + PREFETCH_MAX, self.line_count)]:
            if line.row == NULL or (<Command>line.row).first_key != 1:
                continue
            key = &self.words[line.first_word + 1]
            if key.size <= SHORT_KEY_BYTES:
                spans[count] = Span(<const char*>stored[count], encode_key(
                    stored[count], context.keyspace.database, <const uint8_t*>key.text, <uint32_t>key.size))
                count += 1
        context.keyspace.shared.store.prefetch(spans, count)

    # -- its commands -------------------------------------------------------------------------

    cdef int parse(self) except -1:
        """Find the lines and words of the text. Raises BadFrame, and CommandError for an unknown command."""
        cdef const char* text = self.text
        cdef Py_ssize_t at = 0, size = len(self.text)
        if self.is_parsed:
            return 0
        self.line_bytes.used = self.word_bytes.used = self.line_count = self.count = 0
        try:
            while at < size and text[at] == c"*" and parser.parse(text + at, size - at) == COMPLETE and (
                    parser.argc):
                at += parser.used
                add_line(self)
        except ProtocolError as error:
            raise BadFrame(f"{DAMAGED}: {error}") from None
        finally:
            parser.restart()
            parser.release()
        if at != size or not self.line_count:
            raise BadFrame(DAMAGED)
        self.writes = False                # its sender's guess may stem from commands that have left it
        self.check()
        self.is_parsed = True
        return 0

    cdef int check(self) except -1:
        """Count the replies, and refuse commands that are not run for another node (executor.pyx)."""
        cdef Py_ssize_t at, queued = 0
        cdef Command row
        for at in range(self.line_count):
            self.count += queued == 0
            if self.lines[at].row == NULL:
                if queued or not 0 <= self.lines[at].queued < self.line_count - at:
                    raise BadFrame(DAMAGED)
                queued, self.is_transaction = self.lines[at].queued, True
                continue
            row = <Command>self.lines[at].row
            if row.handler is None or not row.arity_fits(self.lines[at].argc):
                raise CommandError(f"ERR wrong number of arguments for '{row.name}' command")
            if not (row.first_key or row.movable_keys or (queued and row.traits & KEYLESS)):
                raise CommandError(refusal(f"ERR '{row.name}' is not run for another node"))
            self.writes |= may_have_effects(row)
            self.has_script |= row.route == SCRIPT
            if self.is_all_blind:
                self.is_all_blind = not queued and is_blind(self, &self.lines[at])
            queued -= queued != 0
        return 0

    cdef list arguments(self, const Line* line):
        cdef const Arg* word
        return [word.text[:word.size] for word in self.words[line.first_word:line.first_word + line.argc]]

    cpdef list commands(self):
        self.parse()
        cdef const Line* line
        return [(<Command>line.row, self.arguments(line))
                for line in self.lines[:self.line_count] if line.row != NULL]

    def script_digests(self):
        cdef list digests = []
        cdef const Line* line
        cdef const Arg* sha
        cdef bytes last = None
        for line in self.lines[:self.line_count * self.has_script]:
            if line.row != NULL and (<Command>line.row).traits & BY_SHA:
                sha = &self.words[line.first_word + 1]
                if last is None or len(last) != sha.size or memcmp(<char*>last, sha.text, sha.size):
                    last = sha.text[:sha.size]
                    digests.append(last)
        return digests

    # -- its keys -----------------------------------------------------------------------------

    cdef bint is_whole(self) except -1:
        return unit_of(<bytes>self.stored[0]) >= SLOTS

    cpdef int unpack(self, node, Roster roster) except -1:
        cdef int database = (<bytes>self.stored[0])[DATABASE_AT]
        if self.levels.read != self.levels.write and self.is_whole() and not self.is_parsed:
            self.is_all_blind = not self.is_serial()   # if `parse` confirms it: see `levels_for_writes`
        self.parse()
        if (<Database>node.keyspaces[self.db]).database != database or not roster.has_one_order(
                database, self.level(), self.level(), self.levels.flags):
            self.find_keys(node.keyspaces)
        return 0

    cdef int find_keys(self, list keyspaces) except -1:
        """Fill in `stored` and `first_keys`. Raises BadFrame, CommandError."""
        cdef list stored = [], first_keys = [], own
        cdef Py_ssize_t at = 0, end, named
        cdef int db = self.db
        if self.has_keys:
            return 0
        while at < self.line_count:
            end, own = at + 1 + self.lines[at].queued, []
            for at in range(at, end):
                named = len(own)
                db = add_keys(self, &self.lines[at], keyspaces, db, own)
                if len(own) == named and self.lines[at].row != NULL and not self.is_whole():
                    check_keyless(<Command>self.lines[at].row)
            if not own and not self.is_whole():
                raise CommandError(refusal("ERR a command without keys is not run for another node"))
            if len(own) > 1 and not are_together(own):
                raise BadFrame("a command whose keys are not those of its frame")
            first_keys.append(own[0] if own else self.stored[0])
            stored += own
            at = end
        if not self.is_whole() and self.stored[0] not in stored:
            raise BadFrame("a batch whose keys are not those of its frame")
        self.first_keys, self.has_keys = first_keys, True
        self.stored = self.stored[:1] + stored if stored[:1] != self.stored[:1] else stored
        return 0

    cdef list reads(self, bint is_logged):
        if is_logged or (self.count == 1 and self.is_all_blind):
            return []
        return [key for key in self.stored if len(<bytes>key) > PREFIX_BYTES]

    cdef list further_reads(self, node):
        return self.named_keys(node, False)

    def named_keys(self, node, bint with_overwritten=True):
        cdef list keys = []
        cdef const Line* line
        cdef int db = self.db
        for line in self.lines[:self.line_count]:
            if line.row != NULL and (
                    with_overwritten or not only_overwrites(<Command>line.row, self.arguments(line))):
                db = add_keys(self, line, node.keyspaces, db, keys)
        return [key for key in keys if len(<bytes>key) > PREFIX_BYTES]

    def partition_of_each(self, node, Roster roster):
        """Return the partition of each reply of a batch that spans partitions."""
        self.parse()
        self.find_keys(node.keyspaces)
        return [roster.plan_of(<bytes>key).partition for key in self.first_keys]

    # -- where it may run ---------------------------------------------------------------------

    cdef Access access(self) except *:
        return OVERWRITES if self.is_all_blind else UPDATES

    def joins_keys(self):
        cdef const Line* line
        for line in self.lines[:self.line_count]:
            if line.row == NULL or (<Command>line.row).route != ONE_KEY:
                return True
        return False

    cdef bint is_single(self) except -1:
        return self.count == 1 and not self.is_transaction

    cdef bint has_effects(self) except -1:
        return self.writes

    cdef bint may_run_script(self) except -1:
        return self.has_script

    cdef bint is_blind(self) except -1:
        return self.is_all_blind

    cdef bint is_read(self) except -1:
        return not (self.writes or self.is_transaction)

    cdef int write_commands(self, ReplyBuffer out, scripts, bint with_texts) except -1:
        cdef const Line* line
        for text in self.script_texts or ():
            scripts().spelled_out([b"eval", text])
        if not with_texts:
            return out.raw(self.text, len(self.text))
        self.parse()
        for line in self.lines[:self.line_count]:
            args = self.arguments(line)
            is_script = line.row != NULL and (<Command>line.row).route == SCRIPT
            write_command(out, scripts().spelled_out(args) if is_script else args)
        return 0


cdef int run_words(CommandContext context, Command row, Arg* words, Py_ssize_t count) except -1:
    """Write the reply of one command, or its error. Raises NeedsDisk."""
    cdef const Arg* word
    cdef Py_ssize_t before = context.reply.size
    try:
        if row.body == NULL or context.traffic.observed > (
                0 if row.is_write or row.route == SCRIPT else <int>WRITES_OBSERVED):
            reply = context.run(row, [word.text[:word.size] for word in words[:count]])
            reply = OK if reply is NO_REPLY else reply
            if type(reply) is LateContext:     # the batch has lost its log on the way, which is rare
                reply = reply.context
            context.reply.encode(
                reply if row.is_write or is_short(reply) else check_reply(context, row, reply))
            return 0
        context.argv, context.argc = words, count
        if row.route == SCRIPT:
            context.begin_script()
        if row.body(context) == MUST_WAIT:
            raise NeedsDisk
        if not row.is_write and row.route != SCRIPT:
            check_written(context, before)
    except (CommandError, StoreError) as error:
        context.instant.note_error(error)
        context.reply.truncate(before)
        context.reply.error(error.text)
    return 0


cdef inline int end_command(BatchJob job, CommandContext context, const Line* line) except -1:
    if context.traffic.key_counter is not None:
        (<KeyCounter>context.traffic.key_counter).note_in_job(
            context.db, <Command>line.row, None, job.words + line.first_word, line.argc,
            context.report.began_ns)
    return context.report.command_ended()


cdef bytes array_of(Py_ssize_t count, ReplyBuffer elements):
    cdef bytes header = b"*%d\r\n" % count
    cdef bytes array = PyBytes_FromStringAndSize(NULL, len(header) + elements.size)
    memcpy(<char*>array, <char*>header, len(header))
    memcpy(<char*>array + len(header), elements.start, elements.size)
    return array


cdef Py_ssize_t exceeded_limit(CommandContext context, Py_ssize_t size) except -1:
    """Return max-reply-bytes if a reply of this size is longer, else 0."""
    cdef Py_ssize_t bytes_max = context.node.config.get("max-reply-bytes")
    return bytes_max if size > bytes_max else 0


cdef int replace_reply(ReplyBuffer out, Py_ssize_t start, Command row, Py_ssize_t bytes_max) except -1:
    """Put an error in place of a reply that begins at `start`, beyond its transaction's limit."""
    error = error_beyond_limit(row, out.size - start, bytes_max)
    if error is not None:
        out.truncate(start)
        out.error(error.text)
    return 0


cdef int add_line(BatchJob job) except -1:
    """Append the command that the parser has just read."""
    cdef Command row = index.find(parser.argv[0].text, parser.argv[0].size)
    cdef int64_t queued = 0
    reserve(&job.line_bytes, sizeof(Line))
    reserve(&job.word_bytes, parser.argc * sizeof(Arg))
    job.lines, job.words = <Line*>job.line_bytes.at, <Arg*>job.word_bytes.at
    cdef Line* line = &job.lines[job.line_count]
    line[0] = Line(NULL, job.word_bytes.used // sizeof(Arg), parser.argc, 0)
    memcpy(job.words + line.first_word, parser.argv, parser.argc * sizeof(Arg))
    job.line_bytes.used += sizeof(Line)
    job.word_bytes.used += parser.argc * sizeof(Arg)
    job.line_count += 1
    if row is MULTI_ROW:
        if parser.argc != 2 or not parse_integer(parser.argv[1].text, parser.argv[1].size, &queued):
            raise BadFrame(DAMAGED)
        line.queued = queued
        return 0
    if row is None or row.is_container:
        row = known_row(job.arguments(line))
    line.row = <void*>row
    return 0


cdef int add_keys(BatchJob job, const Line* line, list keyspaces, int db, list stored) except -1:
    """Append the stored keys that a line names in database `db`, and return the database behind it. A key
    that is too long is left out, and its command fails when it runs."""
    if line.row == NULL:
        return db
    cdef Command row = <Command>line.row
    cdef const Arg* key = &job.words[line.first_word + 1]
    if row.route == ONE_KEY:
        if key.size <= KEY_BYTES_MAX:
            stored.append(stored_key((<Database>keyspaces[db]).database, key.text[:key.size]))
        return db
    cdef list args = job.arguments(line)
    db = database_after(row, args, db, keyspaces)
    try:
        stored += named_by(keyspaces, db, row, args)
    except ValueError:
        pass
    return db


cdef int check_keyless(Command row) except -1:
    """Raise CommandError unless a command that names no key may run in a spread database."""
    if not may_go_without_keys(row):
        raise CommandError(refusal(f"ERR '{row.name}' is not run for another node"))
    return 0


cdef inline uint64_t clock_ms(view) except? 0:
    return (<Execution>(<View>view).execution).coordinator.env.steady_ms()


cdef inline bint is_quick(const Line* line) noexcept:
    """Return whether a line is a command that never takes long. One that begins a transaction is not."""
    return line.row != NULL and (<Command>line.row).traits & QUICK != 0


cdef bint is_read(const Line* line) except -1:
    """Return whether a line is a command that only reads. One that begins a transaction is not."""
    return line.row != NULL and not may_have_effects(<Command>line.row) and (
        (<Command>line.row).route != SCRIPT)


cdef bint is_blind(BatchJob job, const Line* line) except -1:
    """Return whether a command replaces whatever is there. Only the options of a SET have to be looked at."""
    cdef Command row = <Command>line.row
    return row.traits & BLIND and (
        not row.traits & CONDITIONAL or line.argc == 3 or traits_of(row, job.arguments(line)) & BLIND)
