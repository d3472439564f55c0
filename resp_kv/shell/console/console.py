"""`console-port`: the page, and its questions.

    POST /ask {"node": address or "", "commands": [[word, ...], ...], "shortened": false}
    POST /ask-all {"commands": ...}     the same for all members at once
    POST /keep    resolves a conflict (resolving.py)
    GET /health   the verdict of `resp-kv status` (health.py)
    GET /load     the last five minutes (history.py), for users who may run INFO

The page is a client like any other: the node opens a connection to itself for each question, with the name
and password that the browser has asked for (HTTP Basic), so users may do and see here what their rules say.
Other members can be asked in the same way, and nobody else.

What other web pages in the same browser might try: their requests need a permission to send JSON, which is
never given, and a name of theirs that leads here is not answered (`is_known`).

Requests are parsed by aiohttp: a server of our own would be one more door for strangers.
"""

import asyncio
import contextlib
import ipaddress
import json
import logging
import socket
import time
from functools import partial
from pathlib import Path

from aiohttp import BasicAuth, web
from aiohttp.http import HttpProcessingError
from redis import RedisError

from resp_kv.config.addresses import split_address
from resp_kv.printable import printable
from resp_kv.shell.console.resolving import Choice, keep
from resp_kv.shell.console.talk import Form, LoginNeeded, ask

log = logging.getLogger("resp_kv.console")

PAGE = Path(__file__).parent / "page"
FILES = {"/": ("index.html", "text/html"), "/console.css": ("console.css", "text/css"),
         **{f"/{path.name}": (path.name, "text/javascript") for path in PAGE.glob("*.js")}}
EACH_MEMBER_S = 3.0
QUESTION_BYTES_MAX, COMMANDS_MAX = 256 << 10, 32
HEADERS = {
    "Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "
                               "frame-ancestors 'none'; base-uri 'none'; form-action 'none'",
    "X-Content-Type-Options": "nosniff", "Referrer-Policy": "no-referrer", "Cache-Control": "no-store"}
LOG_IN = {"WWW-Authenticate": 'Basic realm="resp-kv", charset="UTF-8"'}


class Console:
    """`admit(sock)` takes a client in; `members()` gives the addresses of other nodes; `may_enter(host)` says
    whether somebody from there may talk to the node at all; `tls()` gives the SSLContext for their ports, or
    None; `history` is a LoadHistory, and `health` a Health."""

    def __init__(self, admit, members, may_enter, tls, names, history, health):
        self.history, self.health = history, health
        # Read now, since another release may be installed while this one runs.
        self.files = {path: ((PAGE / name).read_bytes(), kind) for path, (name, kind) in FILES.items()}
        self.admit, self.members, self.may_enter, self.tls = admit, members, may_enter, tls
        self.names = {"localhost", socket.gethostname(), *filter(None, names)}
        application = web.Application(client_max_size=QUESTION_BYTES_MAX, middlewares=[self.guard])
        application.router.add_post("/ask", self.answer)
        application.router.add_post("/ask-all", self.answer_for_all)
        application.router.add_post("/keep", self.resolve)
        application.router.add_get("/load", self.load)
        application.router.add_get("/health", self.verdict)
        for path in FILES:
            application.router.add_get(path, self.file)
        log.addFilter(is_our_fault)
        self.runner = web.AppRunner(application, logger=log, access_log=None, shutdown_timeout=0.1)

    async def listen(self, sock):
        await self.runner.setup()
        await web.SockSite(self.runner, sock).start()

    async def stop(self):
        self.health.stop()
        await self.runner.cleanup()

    @web.middleware
    async def guard(self, request, handler):
        if not self.may_enter(request.remote):
            raise web.HTTPForbidden(text="the node has no password, so it talks to its own machine alone\n")
        if not self.is_known(host_of(request)):
            raise web.HTTPMisdirectedRequest(text="open the console by the address of the node\n")
        response = await handler(request)
        response.headers.update(HEADERS)
        return response

    def is_known(self, host):
        """An address, or a name of this machine. Others may belong to somebody else's page."""
        try:
            ipaddress.ip_address((host or "").strip("[]"))
            return True
        except ValueError:
            return host in self.names

    async def file(self, request):
        """Who has to log in is asked at once."""
        await self.asked("", login_of(request), [])
        body, kind = self.files[request.path]
        return web.Response(body=body, content_type=kind, charset="utf-8")

    async def load(self, request):
        [allowed] = await self.asked("", login_of(request), [["INFO", "cpu"]])
        if "error" in allowed:
            raise web.HTTPForbidden(text=printable(allowed["error"]) + "\n")
        return web.json_response(self.history.report(time.monotonic()))

    async def verdict(self, request):
        login = login_of(request)
        await self.asked("", login, [])
        return web.json_response(await self.health.report(login, self.members(), self.tls()))

    async def answer(self, request):
        node, commands, form = await question_of(
            request, for_one_node, '{"node": "", "commands": [["PING"]]}')
        return web.json_response(await self.asked(node, login_of(request), commands, form))

    async def answer_for_all(self, request):
        """A browser opens only six connections to a server, which a few silent members would use up."""
        commands = await question_of(request, commands_of, '{"commands": [["PING"]]}')
        login = login_of(request)
        await self.asked("", login, [])
        return web.json_response(await asyncio.gather(*(
            self.answers_or_failure(node, login, commands) for node in sorted(self.members()) or [""])))

    async def answers_or_failure(self, node, login, commands):
        name = node or "this node"
        try:
            async with asyncio.timeout(EACH_MEMBER_S):
                return {"node": name, "answers": await self.asked(node, login, commands)}
        except web.HTTPUnauthorized:
            return {"node": name, "failure": f"{name} refuses the login"}
        except (web.HTTPError, TimeoutError):
            return {"node": name, "failure": f"{name} does not answer"}

    async def resolve(self, request):
        choice = await question_of(request, Choice.from_json, Choice.EXAMPLE)
        ask_node = partial(self.asked, "", login_of(request), form=Form.WHOLE)
        return web.json_response(await keep(choice, ask_node))

    async def asked(self, node, login, commands, form=Form.BOUNDED):
        writer = None
        try:
            reader, writer = await self.connect(node)
            return await ask(reader, writer, login, commands, form)
        except LoginNeeded:
            raise web.HTTPUnauthorized(headers=LOG_IN, text="log in with a user of the node\n") from None
        except (RedisError, OSError, EOFError, ValueError) as error:
            text = printable(f"{node or 'the node'} does not answer: {str(error) or 'timed out'}")
            raise web.HTTPBadGateway(text=text + "\n") from None
        finally:
            if writer is not None:
                with contextlib.suppress(OSError):
                    writer.close()

    async def connect(self, node):
        """To this node, or to a member of its cluster."""
        if not node:
            ours, theirs = socket.socketpair()
            self.admit(theirs)
            return await asyncio.open_connection(sock=ours)
        if node not in self.members():
            raise web.HTTPForbidden(text=f"{printable(node)} is no member of the cluster\n")
        return await asyncio.wait_for(asyncio.open_connection(*split_address(node), ssl=self.tls()), 2)


async def question_of(request, parse, example):
    """Return what `parse` makes of a request's JSON."""
    if request.content_type != "application/json":
        raise web.HTTPUnsupportedMediaType(text="JSON is wanted\n")
    try:
        return parse(json.loads(await request.text()))
    except (ValueError, KeyError, TypeError):
        raise web.HTTPBadRequest(text=f"{example} is wanted\n") from None


def commands_of(question):
    commands = question["commands"]
    if not 0 < len(commands) <= COMMANDS_MAX or not all(
            isinstance(words, list) and words for words in commands):
        raise ValueError
    return commands


def for_one_node(question):
    if not isinstance(question["node"], str):
        raise TypeError
    form = Form.SHORTENED if question.get("shortened") else Form.BOUNDED
    return question["node"], commands_of(question), form


def is_our_fault(record):
    """What the parser refuses stays out of the log: anybody can send it, and it may quote a password."""
    return not (record.exc_info and isinstance(record.exc_info[1], HttpProcessingError))


def host_of(request):
    """None where the header is no host."""
    try:
        return request.url.host
    except ValueError:
        return None


def login_of(request):
    """(user, password) or None."""
    try:
        login = BasicAuth.decode(request.headers.get("Authorization", ""), "utf-8")
    except ValueError:
        return None
    return login.login or "default", login.password
