"""An error together with what it means for the command: whether anything was done, and why it failed.

Callers decide by these fields whether to retry, to disconnect a client or to undo a pop. Only the first word
of the text, the error code that clients also go by, has a meaning for them. Between nodes the fields travel
in the header of the reply frame (requests/remote.pyx).
"""

from enum import IntEnum

TRANSIENT_CODES = frozenset(("TIMEOUT", "NOQUORUM", "CLUSTERDOWN", "REFILLING", "BUSY"))
NOTHING_DONE = "; nothing was done"


class Cause(IntEnum):
    """The reasons for which a sender does something other than to pass the error on."""

    OTHER = 0
    NOT_MERGEABLE = 1      # fallbacks would serve the commands of a batch whose effects merge
    UNKNOWN_SCRIPT = 2     # the leader needs the text of a script
    ONE_COMMAND = 3        # one command of a batch has met a fault, which the others may not meet
    STARTING = 4           # the coordinator takes no commands yet, which says nothing about the next replica
    TRY_AGAIN = 5          # the command has met a change of leader, or has waited too long for a busy one
    NO_LOG = 6             # the command would go without the commit log, so it can have no receipt


class Failure(str):
    """The line of an error reply. It is `definite` if nothing was done, and `relayed` if another node has
    answered with it."""

    definite: bool
    cause: Cause
    relayed: bool

    def __new__(cls, text: str, definite: bool = False, cause: Cause = Cause.OTHER,
                relayed: bool = False) -> "Failure":
        failure = super().__new__(cls, text)
        failure.definite, failure.cause, failure.relayed = definite, cause, relayed
        return failure

    @property
    def code(self) -> str:
        return self.partition(" ")[0]

    @property
    def is_transient(self) -> bool:
        """Whether the error concerns the nodes, which may do better in a while, and not the command."""
        return self.code in TRANSIENT_CODES

    @property
    def is_open(self) -> bool:
        """Whether replicas may have taken the command, or may still take it."""
        return not self.definite and self.code in ("TIMEOUT", "NOQUORUM")

    @property
    def is_lost(self) -> bool:
        """Whether this node has waited for an answer in vain. A single Redis would have broken the
        connection."""
        return self.code == "TIMEOUT" and not self.definite and not self.relayed


def refusal(text: str, cause: Cause = Cause.OTHER) -> Failure:
    """Return the definite Failure whose text gives the reason and then says that nothing was done."""
    return Failure(f"{text}{NOTHING_DONE}", True, cause)


def partly_done(error: str, done: str) -> str:
    """Return the error of a command of which one step has failed, and others have `done` something."""
    if not as_failure(error).definite:
        return error
    return Failure(f"{error.removesuffix(NOTHING_DONE)}; {done}", relayed=True)


def with_remark(failure: Failure, remark: str) -> Failure:
    """Return the same Failure with one more clause. What it says about its effect stays at the end."""
    text = failure.removesuffix(NOTHING_DONE)
    return Failure(f"{text}; {remark}{failure[len(text):]}", failure.definite, failure.cause, failure.relayed)


def of_stored_write(failure: Failure) -> Failure:
    """Return the error of a write that replicas may have stored, whatever became of its last attempt. It is
    never CLUSTERDOWN, after which clients send a command again."""
    if not failure.definite:
        return failure
    code, _, text = failure.removesuffix(NOTHING_DONE).partition(" ")
    code = "TIMEOUT" if code == "CLUSTERDOWN" else code
    return Failure(f"{code} {text}; the write may still take effect", relayed=True)


def as_failure(error: str) -> Failure:
    """Return an error as a Failure. A plain text promises nothing about what was done."""
    return error if isinstance(error, Failure) else Failure(error)
