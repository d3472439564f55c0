"""One connection to the Sentinel port: bytes in, bytes out.

It shares nothing with the client port but the protocol. In particular it has its own channels and no PUBLISH,
because whoever could publish +switch-master could send clients to any address.

Lettuce stays with the first Sentinel that completes its handshake, which is HELLO, AUTH or PING. So without a
quorum these close the connection, as the questions do.
"""

import hmac
from collections.abc import Callable
from functools import partial
from typing import Any

from resp_kv import __version__
from resp_kv.commands.connections.connection import (
    LOGIN_FIRST,
    NO_PASSWORD,
    WRONG_PASSWORD,
    hello_options,
    protocol_version,
)
from resp_kv.errors import CommandError, ProtocolError
from resp_kv.pattern import matches
from resp_kv.printable import printable
from resp_kv.resp.encoding import encoded_reply
from resp_kv.resp.parser import Parser
from resp_kv.resp.values import NO_REPLY, OK, Push, Several, Simple, Verbatim
from resp_kv.sentinel.client import Client
from resp_kv.sentinel.directory import Master
from resp_kv.sentinel.discovery import Discovery, NoQuorum
from resp_kv.sentinel.introspection import describe
from resp_kv.users.user import digest_of

# The port is often open to anybody, and no command of a Sentinel's clients is large.
COMMAND_BYTES_MAX = 16 * 1024
SUBSCRIPTIONS_MAX, CHANNEL_BYTES_MAX = 128, 256
WITHOUT_LOGIN = (b"auth", b"hello", b"quit")
WHILE_SUBSCRIBED = (b"ping", b"psubscribe", b"punsubscribe", b"quit", b"subscribe", b"unsubscribe")


class Session:
    """`password` is the SHA-256 of the Sentinel's password in hexadecimal digits, or empty for none.
    `server_info()` returns the fields of INFO that describe the process."""

    def __init__(self, client_id: int, discovery: Discovery, password: str,
                 server_info: Callable[[], dict[str, object]]) -> None:
        self.client = Client(client_id)
        self.discovery, self.password, self.server_info = discovery, password, server_info
        self.parser, self.unparsed = Parser(COMMAND_BYTES_MAX), b""
        self.is_authenticated = not password
        self.channels: dict[bytes, None] = {}
        self.patterns: dict[bytes, None] = {}
        self.is_closing = False            # the connection is to be closed after what was returned last

    def feed(self, text: bytes) -> bytes:
        """Take bytes from the client, and return the replies to the commands that they complete."""
        replies = []
        try:
            for args in self.parse(text):
                if args and not self.is_closing:
                    replies.append(self.answer(args))
        except ProtocolError as error:
            replies.append(self.encoded(CommandError(f"ERR {printable(error)}")))
            self.is_closing = True
        except NoQuorum:
            self.is_closing = True
        return b"".join(replies)

    def announce(self, name: bytes, old: Master, new: Master) -> bytes:
        """Return the messages that this client gets when a name has another master, or other followers."""
        pushes = []
        for channel, message in self.discovery.events(name, old, new):
            if channel in self.channels:
                pushes.append(Push([b"message", channel, message]))
            pushes += [Push([b"pmessage", pattern, channel, message])
                       for pattern in self.patterns if matches(pattern, channel)]
        return b"".join(map(self.encoded, pushes))

    def parse(self, text: bytes) -> list[list[bytes]]:
        self.unparsed += text
        commands: list[list[bytes]]
        commands, used = self.parser.commands(self.unparsed)
        self.unparsed = self.unparsed[used:]
        if len(self.unparsed) > COMMAND_BYTES_MAX:
            raise ProtocolError("Protocol error: too big request for a Sentinel")
        return commands

    def encoded(self, reply: Any) -> bytes:
        return bytes(encoded_reply(reply, self.client.resp == 3))

    def answer(self, args: list[bytes]) -> bytes:
        """Run a command, and return as much of its reply as CLIENT REPLY lets through."""
        reply = self.run(args)
        if reply is NO_REPLY:
            return b""
        is_silent = self.client.reply_mode != "on" and not isinstance(reply, Several)
        if self.client.reply_mode == "skip":
            self.client.reply_mode = "on"
        return b"" if is_silent else self.encoded(reply)

    def run(self, args: list[bytes]) -> Any:
        name = args[0].lower()
        if name not in COMMANDS:
            return CommandError(f"ERR unknown command '{printable(args[0][:128])}': this is the Sentinel "
                                "port, which only tells clients where the master is")
        handler, least, most = COMMANDS[name]
        if not least <= len(args) - 1 <= most:
            return CommandError(f"ERR wrong number of arguments for '{name.decode()}' command")
        if not self.is_authenticated and name not in WITHOUT_LOGIN:
            return CommandError("NOAUTH Authentication required.")
        if self.only_listens and name not in WHILE_SUBSCRIBED:
            return CommandError(f"ERR Can't execute '{name.decode()}': only (P)SUBSCRIBE / (P)UNSUBSCRIBE / "
                                "PING / QUIT are allowed in this context")
        try:
            return handler(self, args[1:])
        except CommandError as error:
            return CommandError(printable(error.text))

    # -- the connection -----------------------------------------------------------------------

    def ping(self, args: list[bytes]) -> Any:
        self.discovery.known_names()
        if self.only_listens:
            return [b"pong", args[0] if args else b""]
        return args[0] if args else Simple("PONG")

    def quit(self, args: list[bytes]) -> Simple:
        self.is_closing = True
        return OK

    def auth(self, args: list[bytes]) -> Simple:
        if len(args) == 1 and not self.password:
            raise CommandError(NO_PASSWORD)
        user, password = (b"default", *args)[-2:]
        if user != b"default" or (
                self.password and not hmac.compare_digest(digest_of(password), self.password.encode())):
            raise CommandError(WRONG_PASSWORD)
        self.discovery.known_names()
        self.is_authenticated = True
        return OK

    def hello(self, args: list[bytes]) -> dict[str, object]:
        version = protocol_version(args[0]) if args else self.client.resp
        credentials, name = hello_options(args[1:])
        if credentials:
            self.auth(list(credentials))
        if not self.is_authenticated:
            raise CommandError(LOGIN_FIRST)
        self.discovery.known_names()
        self.client.resp = version
        if name is not None:
            self.client.name = name
        return {"server": "redis", "version": self.server_info()["redis_version"], "proto": version,
                "id": self.client.id, "mode": "sentinel", "modules": [], "resp_kv_version": __version__}

    def run_client(self, args: list[bytes]) -> Any:
        return self.client.run([b"client", *args])

    def command(self, args: list[bytes]) -> Any:
        return describe({name: 1 + least if least == most else -1 - least
                         for name, (_, least, most) in COMMANDS.items()}, args)

    # -- the Sentinel -------------------------------------------------------------------------

    def sentinel(self, args: list[bytes]) -> Any:
        if args[0].lower() == b"failover" and not self.password:
            raise CommandError("ERR SENTINEL FAILOVER needs a login, and this port has no password: set "
                               "sentinel-requirepass, and connect again")
        return self.discovery.run(args[0], args[1:])

    def role(self, args: list[bytes]) -> list[Any]:
        return ["sentinel", list(self.discovery.directory.masters())]

    def info(self, args: list[bytes]) -> Verbatim:
        sections = {"Server": self.server_info() | {"redis_mode": "sentinel"},
                    "Sentinel": self.sentinel_info()}
        wanted = {word.lower() for word in args} or {b"default"}
        return Verbatim("\r\n".join(
            f"# {title}\r\n" + "".join(f"{name}:{printable(value)}\r\n" for name, value in fields.items())
            for title, fields in sections.items()
            if wanted & {title.lower().encode(), b"default", b"all", b"everything"}))

    def sentinel_info(self) -> dict[str, object]:
        masters, count = self.discovery.directory.masters(), 1 + len(self.discovery.directory.sentinels())
        fields: dict[str, object] = {"sentinel_masters": len(masters), "sentinel_tilt": 0}
        for number, (name, master) in enumerate(masters.items()):
            state = "sdown,address=?:0" if master is None else (
                f"ok,address={self.discovery.host_of(master.instance)}:{master.instance.port}")
            followers = 0 if master is None else len(master.followers)
            fields[f"master{number}"] = (
                f"name={name.decode()},status={state},slaves={followers},sentinels={count}")
        return fields

    # -- subscriptions ------------------------------------------------------------------------

    @property
    def subscriptions(self) -> int:
        return len(self.channels) + len(self.patterns)

    @property
    def only_listens(self) -> bool:
        """In RESP2 a subscriber could not tell replies from messages."""
        return self.client.resp == 2 and self.subscriptions > 0

    def subscribe(self, names: list[bytes], prefix: bytes) -> Several:
        self.discovery.known_names()       # without a quorum no event would ever come
        held = self.patterns if prefix else self.channels
        if self.subscriptions + len(set(names) - held.keys()) > SUBSCRIPTIONS_MAX or any(
                len(name) > CHANNEL_BYTES_MAX for name in names):
            raise CommandError(f"ERR a Sentinel's client may have {SUBSCRIPTIONS_MAX} subscriptions of up to "
                               f"{CHANNEL_BYTES_MAX} bytes each")
        replies = []
        for name in names:
            held[name] = None
            replies.append(Push([prefix + b"subscribe", name, self.subscriptions]))
        return Several(replies)

    def unsubscribe(self, names: list[bytes], prefix: bytes) -> Several:
        held, replies = self.patterns if prefix else self.channels, []
        for name in names or list(held):
            held.pop(name, None)
            replies.append(Push([prefix + b"unsubscribe", name, self.subscriptions]))
        return Several(replies or [Push([prefix + b"unsubscribe", None, self.subscriptions])])


MANY = COMMAND_BYTES_MAX
# The handler, and the least and the most arguments.
COMMANDS: dict[bytes, tuple[Callable[[Session, list[bytes]], Any], int, int]] = {
    b"auth": (Session.auth, 1, 2),
    b"client": (Session.run_client, 1, MANY),
    b"command": (Session.command, 0, MANY),
    b"hello": (Session.hello, 0, MANY),
    b"info": (Session.info, 0, MANY),
    b"ping": (Session.ping, 0, 1),
    b"psubscribe": (partial(Session.subscribe, prefix=b"p"), 1, MANY),
    b"punsubscribe": (partial(Session.unsubscribe, prefix=b"p"), 0, MANY),
    b"quit": (Session.quit, 0, MANY),
    b"role": (Session.role, 0, 0),
    b"sentinel": (Session.sentinel, 1, MANY),
    b"subscribe": (partial(Session.subscribe, prefix=b""), 1, MANY),
    b"unsubscribe": (partial(Session.unsubscribe, prefix=b""), 0, MANY),
}
