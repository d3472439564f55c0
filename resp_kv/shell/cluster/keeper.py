"""Small files beside the data that others rely on: the topology document, and what a voter has promised.

They are written by a thread, one after the other in the order in which that was asked for, so that none is on
the disk before what it builds upon. What the disk does not take is tried again, and the rest waits.
"""

import logging
import os
from collections import deque
from concurrent.futures import ThreadPoolExecutor

from resp_kv.shell.durable_file import replace_file

log = logging.getLogger("resp_kv.cluster")

RETRY_S = 10


class Keeper:
    def __init__(self, directory, loop):
        self.directory, self.loop = directory, loop
        self.files, self.pool = deque(), ThreadPoolExecutor(1, "keeper")

    def keep(self, name, content, then):
        """`then()` is called on the loop when the file certainly has this content."""
        self.files.append((name, content, then))
        if len(self.files) == 1:
            self.write()

    def write(self):
        name, content, _ = self.files[0]
        work = self.pool.submit(replace_file, os.path.join(self.directory, name), content)
        work.add_done_callback(lambda work: self.loop.call_soon_threadsafe(self.written, work.exception()))

    def written(self, error):
        if error is not None:
            log.error("%s cannot be written to %s, next try in %d s: %s", self.files[0][0], self.directory,
                      RETRY_S, getattr(error, "strerror", None) or error)
            self.loop.call_later(RETRY_S, self.write)
            return
        then = self.files.popleft()[2]
        if self.files:
            self.write()
        then()

    def wait(self):
        """Block until the write that is under way has succeeded or failed."""
        self.pool.submit(lambda: None).result()

    def stop(self):
        """What is under way is finished."""
        self.pool.shutdown()
