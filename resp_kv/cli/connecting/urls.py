"""The one parser of the URLs that commands take, for servers and for backups.

    SCHEME://[[USER][:PASSWORD]@]HOST[:PORT][/PATH][?OPTION=VALUE&...]

The login ends at the last @ before the first /, ? or #. So a password may contain @, :, [ or a space, but
with one of those three it would be cut, and its beginning taken for a host and a port. An @ that comes later
shows this, and the URL is refused. Since any part of a refused URL may be a password, no error repeats it.

Libraries get the URL without its login, because their errors quote what they cannot parse. That includes
urlsplit, which also refuses a [ in a password.
"""

import os
import re
from typing import NamedTuple
from urllib.parse import unquote_to_bytes, urlsplit

from resp_kv.cli.failure import UsageFailure
from resp_kv.cli.output import escape

PERCENT_ENCODING = ("In a URL, special characters of a password need percent-encoding, such as %2F for /, "
                    "%23 for #, %3F for ?, %40 for @, %26 for & and %25 for %")
URL = re.compile(r"([a-z][\w+.-]*)://(?:([^/?#]*)@)?([^/?#]*)(.*)", re.IGNORECASE)
IGNORED = re.compile(r"\A[\0- ]+|[\t\r\n]")            # as by urllib
PASSWORD_OPTION = re.compile(r"(?<=password=)[^&]*")
# Options of redis-py: those whose values may contain an @, and all that may follow a password.
TEXT_OPTION = re.compile(r"(?:username|password|client_name|ssl_\w+)=[^#]*")
OPTION = re.compile(r"(?:db|username|password|client_name|protocol|timeout|max_connections|decode_responses|"
                    r"health_check_interval|encoding|(?:ssl|socket|retry|lib|encoding)_\w+)=[^#]*|")


class Url(NamedTuple):
    """The parts as they were written. `rest` is all that follows the address."""

    scheme: str
    login: str
    address: str
    rest: str

    @property
    def user(self) -> str:
        return self.login.partition(":")[0]

    @property
    def password(self) -> str:
        return self.login.partition(":")[2]

    @property
    def without_login(self) -> str:
        return f"{self.scheme}://{self.address}{self.rest}"

    @property
    def name(self) -> str:
        """What messages may show."""
        return escape(PASSWORD_OPTION.sub("***", self.without_login))

    def __repr__(self) -> str:
        return self.name


def split_url(text: str) -> Url:
    """Raises UsageFailure unless it is clear where the password ends."""
    found = URL.fullmatch(IGNORED.sub("", text))
    if found is None:
        address = text.rpartition("@")[2]
        example = escape(address) if re.fullmatch(r"[\w.-]+(:[0-9]+)?(/[0-9]+)?", address) else "HOST:PORT"
        raise UsageFailure(f"write the address as a URL, such as redis://{example}")
    url = Url(*found.groups(""))
    if has_stray_at(url) or has_cut_option(url):
        raise UsageFailure(
            f"it is not clear where the password of a {url.scheme}:// URL ends. {PERCENT_ENCODING}")
    try:
        _ = urlsplit(url.without_login).port
    except ValueError:
        raise UsageFailure(f"a {url.scheme}:// URL has no valid HOST:PORT. {PERCENT_ENCODING}") from None
    return url


def has_stray_at(url: Url) -> bool:
    """Return whether an @ behind the address may be the true end of the login."""
    path, _, query = url.rest.partition("?")
    options = [option for option in query.split("&") if "@" in option]
    if url.scheme.lower() == "unix" and not url.address:
        return ":" in url.login and "@/" in url.rest
    if url.scheme.lower() in ("redis", "rediss", "unix"):
        return "@" in path or not all(
            TEXT_OPTION.fullmatch(option) and not re.search("@.*:[0-9]", option) for option in options)
    return "@" in url.rest and ":" in url.login + url.address + url.rest.rpartition("@")[0]


def has_cut_option(url: Url) -> bool:
    """Return whether a password that is given as an option seems to contain & or #."""
    _, is_given, behind = url.rest.partition("password=")
    return bool(is_given) and ("#" in behind or not all(map(OPTION.fullmatch, behind.split("&")[1:])))


def unquoted(text: str) -> str | bytes:
    """Return a user or a password without its percent-encoding, as bytes if it is no UTF-8."""
    content = unquote_to_bytes(os.fsencode(text))
    try:
        return content.decode()
    except UnicodeDecodeError:
        return content
