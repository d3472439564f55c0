"""One backup at a time writes to a target. Else the `--keep` of one would remove the other's new files.

Object stores have no locks. So each writer first leaves a mark, and then looks for those of others: of two
that begin together at least one sees the other, and steps back. Both may, so they try a few times, after
random pauses. A mark is an empty file

    running/UNIXSECONDS-TOKEN

and is replaced by a newer one now and then. That of a writer which died goes stale, and the next writer
removes it. One that only stood still misses its mark, and writes no backup.
"""

import contextlib
import re
import secrets
import threading
import time

from tenacity import Retrying, retry_if_exception_type, stop_after_attempt, wait_random_exponential

from resp_kv.cli.backups.target import RUNNING as FOLDER
from resp_kv.cli.failure import Failure

MARK = re.compile(r"\d+-[0-9a-f]{16}")
RENEW_S = 30
STALE_S = 300
TRIES, FIRST_PAUSE_S_MAX = 5, 0.5


class Taken(Failure):
    """Another writer has left a mark."""


class Claim:
    """Holds a target for a `with` block. Entering raises Failure while somebody else does."""

    def __init__(self, target):
        self.target, self.mark = target, ""
        self.renewing, self.over = threading.Lock(), threading.Event()
        self.renewer = threading.Thread(target=self.renew_until_over, daemon=True)

    def __enter__(self):
        return Retrying(retry=retry_if_exception_type(Taken), stop=stop_after_attempt(TRIES), reraise=True,
                        wait=wait_random_exponential(FIRST_PAUSE_S_MAX))(self.take)

    def take(self):
        self.mark = self.new_mark()
        try:
            for mark, size in self.target.listed(FOLDER).items():
                if mark != self.mark and not size and MARK.fullmatch(mark):
                    self.outlive(mark)
        except BaseException:
            self.target.remove(FOLDER, self.mark)
            raise
        self.renewer.start()
        return self

    def __exit__(self, *_):
        self.over.set()
        self.renewer.join()
        with contextlib.suppress(Failure):
            self.target.remove(FOLDER, self.mark)

    def renew(self):
        """Raises Failure if the target was taken over meanwhile."""
        with self.renewing:
            fresh = self.new_mark()
            if self.mark not in self.target.listed(FOLDER):
                self.target.remove(FOLDER, fresh)
                raise Failure(f"another backup has taken over {self.target.url}: begin again")
            old, self.mark = self.mark, fresh
            self.target.remove(FOLDER, old)

    def renew_until_over(self):
        while not self.over.wait(RENEW_S):
            with contextlib.suppress(Failure):
                self.renew()

    def new_mark(self):
        mark = f"{int(time.time())}-{secrets.token_hex(8)}"
        self.target.keep(FOLDER, mark, [])
        return mark

    def outlive(self, mark):
        made = mark.partition("-")[0]
        if time.time() - int(made) < STALE_S:
            raise Taken(f"another backup is writing to {self.target.url}: try again when it is done. If it "
                        f"was killed, wait {STALE_S // 60} minutes or remove {FOLDER}/{mark} there")
        self.target.remove(FOLDER, mark)
