"""What fsspec is told about the URL of a backup.

fsspec cuts a password at / or #, and does not undo percent-encoding. So the URL is parsed here, and the
password is passed beside it.
"""

import re
from typing import Any

from resp_kv.cli.connecting.urls import split_url, unquoted
from resp_kv.cli.failure import Failure

BUCKET_PROTOCOLS = frozenset({"s3", "s3a", "gs", "gcs", "abfs", "az", "oss"})
LOCAL_PROTOCOLS = frozenset({"file", "local", "memory"})
WEB_PROTOCOLS = frozenset({"http", "https"})           # their client takes the login from the URL itself
# fsspec can put other file systems in front, as in simplecache::ftp://HOST/FOLDER.
CHAIN = re.compile(r"((?:[\w+.-]+(?:://[^:]*)?::)*)([\w+.-]+)://(.*)", re.DOTALL)


def location_of(text: str) -> tuple[str, dict[str, Any]]:
    """Return the URL and the options for `fsspec.url_to_fs`. Raises Failure."""
    found = CHAIN.fullmatch(text)
    if found is None or found[2] in LOCAL_PROTOCOLS:
        return text, {}
    front, protocol, place = found.groups()
    if protocol in BUCKET_PROTOCOLS:
        if re.match(r"[^/]*:.*@", place, re.DOTALL):
            raise Failure(f"a {protocol}:// URL takes no password, even with percent-encoding: write "
                          f"{protocol}://BUCKET/FOLDER, and give the credentials in the environment")
        return text, {}
    url = split_url(f"{protocol}://{place}")
    if protocol in WEB_PROTOCOLS:
        return text, {}
    user = url.user and f"{url.user}@"
    options = {protocol: {"password": unquoted(url.password)}} if url.password else {}
    return f"{front}{protocol}://{user}{url.address}{url.rest.replace('%40', '@')}", options
