"""A node logs an exception in a command and goes on. In the simulator that fails the run."""

import logging
from contextlib import contextmanager


@contextmanager
def no_logged_exception():
    records, handler = [], logging.Handler(logging.ERROR)
    handler.emit = records.append
    logging.getLogger().addHandler(handler)
    try:
        yield
    finally:
        logging.getLogger().removeHandler(handler)
    for record in records:
        if record.exc_info:
            raise AssertionError(f"a node has logged: {record.getMessage()}") from record.exc_info[1]
