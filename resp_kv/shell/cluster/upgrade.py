"""Bring the folder of a cluster member up to date when an earlier release has written it.

Only the topology document is rewritten, by one atomic rename, so a crash at any point leaves a folder that
opens. Keys, siblings, hints and watermarks are read as they are. The document is replaced before the node
stores anything: from then on the earlier release refuses the folder, instead of misreading newer records.
"""

import logging
import os
from collections.abc import Sequence

from cluster.placement.document import DOCUMENT_FILE
from cluster.placement.format_1 import converted
from resp_kv.shell.durable_file import read_file, replace_file

log = logging.getLogger("resp_kv.cluster")


def upgrade_document(directory: str, databases: Sequence[int]) -> None:
    """Convert the folder's document if it is of format 1. Raises OSError and DocumentError.

    `databases` are the physical database numbers in node.json."""
    path = os.path.join(directory, DOCUMENT_FILE)
    text = read_file(path)
    document = None if text is None else converted(text, tuple(databases))
    if document is not None:
        replace_file(path, document.json)
        log.info("%s was written by an earlier release and has been converted", path)
