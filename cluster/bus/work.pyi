NO_WORK: int
CONFINED: int
FILTERED: int
LOGGED_COMMAND: int
PROMISE_AFTER_MS: int

class Work:
    slot: int
    flags: int
    keys: int
    is_running: bool
    signals: int
    promise_after_ms: int
