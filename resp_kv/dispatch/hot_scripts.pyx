"""Compiled handlers of EVAL and EVALSHA, for a script that is compiled already and keys that are in memory.

They follow the rules of hot.pyx, and commands/scripts/eval.py has the complete commands. Restricted users and
subscribers, to whom a script may send messages, are left to those.
"""

import logging

from cluster.errors import NeedsDisk, StoreError
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from libc.stdint cimport int64_t
from resp_kv.dispatch.partial cimport attach
from resp_kv.commands.scripts.run cimport Run, script_client
from resp_kv.commands.scripts.scripts cimport Script, Scripts
from resp_kv.commands.call cimport DONE, MUST_WAIT
from resp_kv.dispatch.connection cimport USE_HANDLER, Connection
from resp_kv.resp.numbers cimport parse_integer

from resp_kv.commands.scripts.scripts import answered
from resp_kv.errors import CommandError

log = logging.getLogger("resp_kv.scripts")


cdef int run_script(Connection c, bint by_sha) except -1:
    cdef Scripts scripts = c.node.scripts
    cdef int64_t count
    if (scripts is None or c.gated or c.subscriptions is not None
            or not parse_integer(c.argv[2].text, c.argv[2].size, &count) or not 0 <= count <= c.argc - 3):
        return USE_HANDLER
    cdef Script script = scripts.at_hand(c.argv[1].text, c.argv[1].size, by_sha)
    if script is None:
        return USE_HANDLER
    cdef list keys = words(c, 3, 3 + count)
    cdef Run run = Run.__new__(Run)
    cdef bytes reply
    cdef bint was_synchronous = c.keyspace.shared.synchronous
    run.begin(script_client(c, c.node, c.db, c.keyspace, False), c.node, c.traffic, scripts.run_row,
              script.read_only, script.name)
    try:
        if count:
            c.keyspace.need(keys)
        c.keyspace.shared.synchronous = True
        reply = scripts.execute_now(run, c, script.function, keys, words(c, 3 + count, c.argc),
                                    3 if c.out.resp3 else 2, False)
    except NeedsDisk:
        return MUST_WAIT
    except (CommandError, StoreError):
        raise
    except Exception:
        log.exception("script %s failed", script.name)
        raise CommandError("ERR internal error while running a script, see the server's log") from None
    finally:
        c.keyspace.shared.synchronous = was_synchronous
    if PyBytes_AS_STRING(reply)[0] == b"-":
        answered(reply)                # raises the error that it is
    c.reply.raw(PyBytes_AS_STRING(reply), PyBytes_GET_SIZE(reply))
    return DONE


cdef list words(Connection c, Py_ssize_t start, Py_ssize_t end):
    cdef Py_ssize_t i
    return [c.argv[i].text[:c.argv[i].size] for i in range(start, end)]


cdef int fast_eval(object connection) except -1:
    return run_script(<Connection>connection, False)


cdef int fast_evalsha(object connection) except -1:
    return run_script(<Connection>connection, True)


def install(dict rows):
    attach(rows, b"eval", fast_eval)
    attach(rows, b"evalsha", fast_evalsha)
