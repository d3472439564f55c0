"""Reader threads run side by side, and each work comes back to the loop."""

import asyncio
import threading
from types import SimpleNamespace

from resp_kv.shell.storage.readers import Readers


async def test_a_hanging_read_holds_up_no_other():
    readers, may_end = Readers(asyncio.get_running_loop(), 2), threading.Event()
    hanging = asyncio.create_task(readers.run(SimpleNamespace(run=may_end.wait)))
    await asyncio.sleep(0)
    for _ in range(5):
        await readers.run(SimpleNamespace(run=lambda: None))
    assert not hanging.done() and len(readers.threads) == 2
    may_end.set()
    await hanging
    readers.shutdown()
    assert not any(thread.is_alive() for thread in readers.threads)


async def test_a_work_that_fails_comes_back_and_its_thread_goes_on(caplog):
    readers, done = Readers(asyncio.get_running_loop(), 4), []
    await readers.run(SimpleNamespace(run=lambda: 1 / 0))
    await readers.run(SimpleNamespace(run=lambda: done.append(threading.current_thread())))
    readers.shutdown()
    assert done == readers.threads and "a read from the disk failed" in caplog.text
