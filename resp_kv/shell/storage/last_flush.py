"""The flush and the fsync with which a server stops.

The event loop goes on meanwhile, so that a second signal can end the process, and its timers may still write.
The engine's methods belong to one thread, so only the `run` of a step or of a sync leaves the loop.
"""

import asyncio

from engine.engine import Engine


async def flush_memtables(engine: Engine) -> None:
    """Put all that was written before this call into tables. No step may be under way. Raises what makes a
    flush fail."""
    await flush_sealed(engine)
    engine.seal()
    await flush_sealed(engine)


async def flush_sealed(engine: Engine) -> None:
    while engine.view.sealed is not None:
        step = engine.take_step()
        await asyncio.to_thread(step.run)
        if (error := engine.finish(step)) is not None:
            raise error
        await asyncio.to_thread(step.cleanup)


async def sync_all(engine: Engine) -> None:
    """Make all writes durable, including those that are made during the call. Raises WriteRefused."""
    if (sync := engine.take_sync()) is not None:
        await asyncio.to_thread(sync.run)
        engine.finish_sync(sync)
    engine.sync()
