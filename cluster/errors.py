"""Outcomes of the store that a request cannot go on from.

    Exception
      +- NeedsDisk       not an error: run the request again once the missing blocks are loaded
           +- BeingCounted      the same for the number of keys, which takes long
      +- StoreError      the text goes to the client as it is
           +- WrongType         the key holds a value of another type than the command is for
           +- PairTooLarge      key plus value over max-pair-bytes: nothing was stored
           |    +- KeyTooLong   the key alone is too long
           +- StoreFault        the node is the cause, and not the command
                +- WriteRefused      disk full, failed fsync, ...: nothing was stored, reads go on
                |    +- DiskFull     the same, but a write that only removes data may still be taken
                |         +- CacheFull    the same for a database that evicts, at its bound
                +- DamagedStore      a stored block is damaged: file and offset are named
      +- Stalled         no room in memory until a flush is done: run the request again then
      +- BrokenInvariant a bug: the node has halted (Environment.halt)
"""


class NeedsDisk(Exception):
    pass


class BeingCounted(NeedsDisk):
    """The callbacks in `waiters` are called when the count is done. Asking before that starts another one."""

    def __init__(self, waiters):
        self.waiters = waiters


class Stalled(Exception):
    pass


class BrokenInvariant(Exception):
    pass


class StoreError(Exception):
    """`text` is the whole error line, code word first."""

    def __init__(self, text):
        super().__init__(text)
        self.text = text


class WrongType(StoreError):
    def __init__(self):
        super().__init__("WRONGTYPE Operation against a key holding the wrong kind of value")


class PairTooLarge(StoreError):
    def __init__(self, pair_bytes, limit_bytes):
        super().__init__(
            f"ERR key plus value are {pair_bytes} bytes, the limit is {limit_bytes} "
            "(directive max-pair-bytes); nothing was stored"
        )


class KeyTooLong(PairTooLarge):
    """No directive raises this limit."""

    def __init__(self, what, limit_bytes):
        StoreError.__init__(self, f"ERR {what} has at most {limit_bytes} bytes; nothing was stored")


class StoreFault(StoreError):
    pass


class WriteRefused(StoreFault):
    pass


class DiskFull(WriteRefused):
    pass


class CacheFull(DiskFull):
    pass


class DamagedStore(StoreFault):
    pass
