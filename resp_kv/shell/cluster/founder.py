"""What a node brings to a new cluster from its directory, and getting that ready for other nodes to copy.

Large collections have to be converted first (storage/conversion.py), and spread databases that the
configuration wants whole (storage/relocation.py). That may take minutes, so a running node does it in
portions, and keeps answering `status` and the other founders.
"""

import asyncio
import logging
from typing import Any

from cluster.errors import StoreError
from cluster.storage.keyspace import Keyspace
from cluster.storage.shared import Shared
from engine.errors import EngineError
from resp_kv.errors import CommandError
from resp_kv.shell.lone_time import stored_setting
from resp_kv.shell.migration.leaves import MemberConversion
from resp_kv.shell.preflight import CannotStart
from resp_kv.shell.storage.conversion import mark_converted, needs_conversion
from resp_kv.shell.storage.conversion_check import check_conversion
from resp_kv.shell.storage.part_check import check_parts
from resp_kv.shell.storage.relocation import Relocation, new_plan, unfinished_plan

log = logging.getLogger("resp_kv.cluster")

STALL_S = 0.01                     # between two looks at whether a flush has made room


class Founder:
    """Describes the directory to `founding`, and finishes the conversion of a node that was a member already.

    `server` is the Server. Raises CannotStart if the data of a single node could not be converted."""

    def __init__(self, server: Any, shared: Shared, membership: Any) -> None:
        founding, document = membership.founding, membership.document
        self.server, self.shared, self.store, self.founding = server, shared, shared.store, founding
        self.is_converting = False
        # All databases, also those beyond the directive `databases`, which may be raised again.
        numbers = server.identity.databases
        unfinished = unfinished_plan(self.store) if document is None else None
        if unfinished is not None:
            self.plan = unfinished
        elif founding.was_member:
            if document is None:
                check_parts(self.store, founding.settings.partitions)
            self.plan = new_plan(numbers, numbers)
            MemberConversion(server.engine, [Keyspace(shared, number) for number in numbers],
                             is_alone=document is not None and len(document.present) == 1).run()
        else:
            self.plan = new_plan(numbers, founding.settings.databases)
        self.check()
        founding.databases = tuple(self.plan.new)
        founding.shift_ms = stored_setting(server.directory).shift_ms
        founding.has_data = founding.has_data or self.has_functions()
        founding.is_prepared = not self.plan.moved and not needs_conversion(server.engine)

    def check(self) -> None:
        """A conversion that has begun is not refused: there is no way back from it."""
        if not self.founding.was_member:
            check_conversion(self.store, self.plan, self.server.config.get("log-keep-bytes"))

    def has_functions(self) -> bool:
        """Libraries are data, too: of two with the same name, the cluster would keep only the later one."""
        try:
            return bool(self.server.library_file.read())
        except CommandError:
            return True            # the file is damaged, which FUNCTION commands report

    def joined(self) -> None:
        """The node is a member, so all that it writes from now on has today's form."""
        try:
            mark_converted(self.store)
        except StoreError as error:
            log.warning("the next start will look for collections of an earlier release: %s", error.text)

    def prepare(self) -> None:
        """Convert the data in the background; then `founding.is_prepared`."""
        if not self.is_converting:
            self.is_converting = True
            self.server.start(self.convert())

    async def convert(self) -> None:
        server = self.server
        try:
            self.check()                   # the other founders may have come long after the start
            for _ in Relocation(server.engine, self.shared, server.identity, self.plan).steps():
                await asyncio.sleep(0)
                while not server.stopping.is_set() and not self.store.has_room():
                    server.background.step_soon()
                    await asyncio.sleep(STALL_S)
                if server.stopping.is_set():
                    return
        except CannotStart as error:
            self.stop(str(error))
        except (EngineError, StoreError, OSError) as error:
            self.stop(f"cannot prepare the data in {server.directory} for the cluster: {error}; the next "
                      "start goes on with it")
        else:
            self.founding.is_prepared = True

    def stop(self, reason: str) -> None:
        log.error("%s", reason)
        self.server.status = 1
        self.server.request_stop(None)
