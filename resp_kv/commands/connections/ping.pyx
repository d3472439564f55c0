"""The body of PING, which health checks and benchmarks send more often than any other command."""

from resp_kv.commands.call cimport DONE, Call, compiled

from resp_kv.errors import CommandError


cdef int ping(Call call) except -1:
    if call.argc > 2:
        raise CommandError("ERR wrong number of arguments for 'ping' command")
    if call.listening:
        call.reply.header(c"*", 2)
        call.reply.bulk(b"pong", 4)
    if call.argc == 2:
        call.reply.bulk(call.argv[1].text, call.argv[1].size)
    elif call.listening:
        call.reply.bulk(b"", 0)
    else:
        call.reply.raw(b"+PONG\r\n", 7)
    return DONE


PING = compiled(ping)
