"""Checks of options that name nodes. They run while the command line is parsed, so a malformed address is a
usage error before any command begins. No message quotes the value, which may be a URL with a password.
"""

import ipaddress
import re

import typer

from resp_kv.config.addresses import split_address

HOST_NAME = re.compile(r"([\w-]{1,63}\.)*[\w-]{1,63}\.?")
FORM = "write the address as HOST:PORT, such as 127.0.0.1:6379"


def one_address(value: str) -> str:
    if not is_address(value):
        raise typer.BadParameter(FORM)
    return value


def repeated_address(values: list[str]) -> list[str]:
    return list(map(one_address, values))


def address_list(value: str) -> str:
    """Check addresses that are separated by commas. There may be none, and spaces or spare commas."""
    return ",".join(repeated_address(value.replace(",", " ").split()))


def member_name(value: str) -> str:
    """Refuse a login in place of an address or a node's id, since the error for an unknown node quotes it."""
    if "@" in value:
        raise typer.BadParameter(FORM)
    return value


def is_address(value: str) -> bool:
    try:
        host, port = split_address(value)
        if ":" in host:
            ipaddress.IPv6Address(host)
    except ValueError:
        return False
    is_host = not host or ":" in host or HOST_NAME.fullmatch(host) is not None
    return port > 0 and is_host and "@" not in host
