from typing import Any

RECEIPT_MS: int
CANCELLED: bytes
REPLIED: bytes

def receipt_key(slot: int, origin: int, session: int, number: int) -> bytes: ...
def settle(view: Any, key: bytes, number: int) -> bytes: ...
