"""Commands that a script calls, by their compiled handlers: as if its client had sent them."""

from cluster.errors import NeedsDisk, StoreError
from resp_kv.commands.call cimport DONE
from resp_kv.commands.row cimport Command
from resp_kv.dispatch.connection cimport Connection
from resp_kv.dispatch.partial cimport body_of
from resp_kv.resp.parser cimport Arg
from resp_kv.resp.writer cimport ReplyBuffer
from resp_kv.commands.scripts.run cimport Run
from resp_kv.scripting.shortcut cimport Shortcut

from resp_kv.errors import CommandError


cdef class Called(Shortcut):
    cdef Connection client
    cdef Run run

    def __init__(self):
        self.reply = ReplyBuffer()

    cdef int begin(self, run, client) except -1:
        """For the commands of this run from now on; of none if it is no client of this node's."""
        self.run, self.client = run, client if isinstance(client, Connection) else None
        return 0

    cdef bint is_ready(self) except -1:
        return self.client is not None and self.run.is_plain()

    cdef int call(self, Arg* words, Py_ssize_t count) except -1:
        cdef Connection client = self.client
        cdef Command row = client.index.find(words[0].text, words[0].size)
        if row is None or body_of(row) == NULL or row.no_script or not row.arity_fits(count):
            return 0
        self.reply.release()
        before, keyspace = client.reply, client.keyspace
        cdef Arg* argv = client.argv
        cdef Py_ssize_t argc = client.argc
        client.argv, client.argc, client.reply = words, count, self.reply
        client.keyspace = self.run.client.keyspace
        try:
            if body_of(row)(client) != DONE:
                return 0
        except NeedsDisk:
            return 0
        except (CommandError, StoreError) as error:
            self.run.count_failure(row, error.text, True)
            self.reply.truncate(0)
            self.reply.error(error.text)
            return 1
        finally:
            client.argv, client.argc, client.reply, client.keyspace = argv, argc, before, keyspace
        self.run.count_call(row)
        self.run.wrote = self.run.wrote or row.is_write
        return 1
