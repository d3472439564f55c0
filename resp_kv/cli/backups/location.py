"""What fsspec is told about the URL of a backup.

fsspec cuts a password at / or #, and does not undo percent-encoding. So the URL is parsed here, and the
password is passed beside it. A folder may have an @, which cannot always be told from a password with a /.
Errors then show nothing of what precedes the @.

A cache in front, as in simplecache::s3://BUCKET, is left out. A backup passes each file once, so a cache
would only fill the local disk, and `--verify` would read the copy in place of what is stored.
"""

import re
from typing import Any

from resp_kv.cli.connecting.urls import split_url, unquoted
from resp_kv.cli.failure import UsageFailure

BUCKET_PROTOCOLS = frozenset({"s3", "s3a", "gs", "gcs", "abfs", "az", "oss"})
LOCAL_PROTOCOLS = frozenset({"file", "local", "memory"})
WEB_PROTOCOLS = frozenset({"http", "https"})           # their client takes the login from the URL itself
# fsspec can put other file systems in front, as in simplecache::ftp://HOST/FOLDER.
CHAIN = re.compile(r"((?:[\w+.-]+(?:://[^:]*)?::)*)([\w+.-]+)://(.*)", re.DOTALL)
CACHES = re.compile(r"^(?:(?:simplecache|filecache|blockcache|cached)(?:://)?::)+")
HOST_AND_PORT = re.compile(r"@[^/]*:[0-9]")


def location_of(text: str) -> tuple[str, dict[str, Any]]:
    """Return the URL for `fsspec.url_to_fs`, and its options. Raises Failure."""
    text = CACHES.sub("", text)
    found = CHAIN.fullmatch(text)
    if found is None or found[2] in LOCAL_PROTOCOLS:
        return text, {}
    front, protocol, place = found.groups()
    if protocol in BUCKET_PROTOCOLS:
        if re.match(r"[^/]*:.*@", place, re.DOTALL):
            raise UsageFailure(f"a {protocol}:// URL takes no password, even with percent-encoding: write "
                               f"{protocol}://BUCKET/FOLDER, and give the credentials in the environment")
        return text, {}
    folder = "".join(place.partition("/")[1:])
    if HOST_AND_PORT.search(folder):       # the end of a login, which the parser must see to refuse it
        folder = ""
    url = split_url(f"{protocol}://{place.removesuffix(folder)}")
    if protocol in WEB_PROTOCOLS or not url.password:
        return text, {}
    user = url.user and f"{url.user}@"
    return (f"{front}{protocol}://{user}{url.address}{url.rest}{folder}",
            {protocol: {"password": unquoted(url.password)}})


def may_be_cut(text: str) -> bool:
    """Return whether what is taken for the host and the folder may be the pieces of a password."""
    found = CHAIN.fullmatch(text)
    is_server = found and found[2] not in LOCAL_PROTOCOLS | BUCKET_PROTOCOLS
    return bool(found and is_server and re.match(r"[^/]*:[^/]*/.*@", found[3], re.DOTALL))
