"""What the tests of patches share."""

from contextlib import contextmanager

from engine.log.patch import patch_from

SHORT_BYTES = 48


@contextmanager
def short_patches(is_wanted=True):
    """Let the values of a few dozen bytes be patched. A store must be written and read within this."""
    former = patch_from(SHORT_BYTES) if is_wanted else None
    try:
        yield
    finally:
        if is_wanted:
            patch_from(former)


def changed(value, random):
    """Return a value with up to three small changes: bytes that are overwritten, inserted or removed."""
    for _ in range(random.randint(0, 3)):
        at = random.choice([0, len(value), random.randint(0, len(value))])
        removed = random.choice([0, 0, 1, 8, 30])
        added = random.choice([removed, removed, 0, 20])
        value = value[:at] + random.randbytes(added) + value[at + removed:]
    return value
