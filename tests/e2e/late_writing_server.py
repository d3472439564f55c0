"""`resp-kv` whose event loop writes during the last flush, as the timers of a cluster's node sometimes do."""

import time

from engine.entries.record import Record
from engine.workplace import Workplace
from resp_kv.__main__ import main
from resp_kv.shell.server import Server

store_all, make_log = Server.store_all, Workplace.make_log
KEYS = b"\xffduring the flush", b"\xffafter the flush"


async def store_all_and_write(server):
    def write(key):
        server.engine.put_record(Record(key, b"value", 1, 0))

    def make_log_slowly(*arguments):
        server.loop.call_soon_threadsafe(write, KEYS[0])
        time.sleep(0.02)
        return make_log(*arguments)

    Workplace.make_log = make_log_slowly
    await store_all(server)
    write(KEYS[1])


if __name__ == "__main__":
    Server.store_all = store_all_and_write
    main()
