"""Operators who revoke logins, and visitors who go on trying them. All use real connections."""

from functools import partial
from itertools import count

from cluster.placement.cluster_version import NEWEST
from tests.resp_kv.rig import ReplyError
from tests.sim.revoked.checker import Change
from tests.sim.revoked.node import LEAVERS, RIGHTS, USERS, first_password
from tests.sim.transactions.connection import Connection

ADMIN = ("AUTH", "admin", first_password("admin"))
CHANGE_MS, VISIT_MS, SWEEP_MS, UPGRADE_MS = 250, 40, 150, 300
SESSIONS_MAX = 40
KINDS = ("delete", "delete", "off", "replace", "remove", "add", "rights")


class Call(Connection):
    def hang_up(self):
        node, self.node = self.node, None
        if node is not None:
            node.deliver(node.close, self)


class Operators:
    """`passwords` maps each password that was given out to its user."""

    def __init__(self, world):
        self.world, self.loop, self.checker = world, world.loop, world.checker
        self.random, self.numbers = world.stream("operators"), count(1)
        self.passwords = {first_password(user): user for user in (*USERS, *LEAVERS)}
        self.granted = {user: [first_password(user)] for user in USERS}      # and not yet revoked
        self.loop.call_later(world.options.first_ms, self.act)
        if world.layout == "beginning":
            self.loop.call_later(self.random.uniform(300, 2500), self.sweep)
            self.loop.call_later(UPGRADE_MS, self.upgrade)

    def send(self, node, commands, then):
        """Call `then()` if all commands succeed."""
        def answered(last):
            call.hang_up()
            replies = [*call.replies, *(last if isinstance(last, list) else ())]
            self.world.trace.note(f"node {node.number}", f"answers {commands}: {replies[1:]}")
            if not any(isinstance(reply, ReplyError) for reply in replies):
                then()

        self.world.trace.note(f"node {node.number}", f"is sent {commands}")
        call = Call(self.world, node.machine)
        call.ask([ADMIN, *commands], answered)

    def act(self):
        if self.world.faults.healed:
            return
        self.loop.call_later(self.random.expovariate(1 / CHANGE_MS), self.act)
        if sharing := [node for node in self.checker.nodes()
                       if node.members and node.front.others.shared_users]:
            node = self.random.choice(sharing)
            if self.random.random() < 0.25:
                self.send(node, [self.world.save], partial(self.checker.saved, node, self.loop.now_us))
            else:
                self.change(node, self.random.choice(USERS))

    def change(self, node, user, kinds=KINDS):
        new, old = f"{user}-{next(self.numbers)}", list(self.granted[user])
        change, setuser = Change(user, node, self.loop.now_us, old), ("ACL", "SETUSER", user)
        kind = self.random.choice(kinds)
        if user == "default":
            command = ("CONFIG", "SET", "requirepass", new)
        elif kind == "replace" or (not old and kinds == KINDS):
            command = (*setuser, "resetpass", "on", f">{new}", *RIGHTS.split())
        elif kind == "delete":
            command, change.deletes = ("ACL", "DELUSER", user), True
        elif kind == "off":
            command = (*setuser, "off")
        elif kind == "rights":
            command, change.revoked = (*setuser, f"~{new}:*"), []
        else:
            change.keeps_passwords, change.revoked = True, old[:1] if kind == "remove" else []
            command = (*setuser, f">{new}", *[f"<{password}" for password in change.revoked])
        given = [new] if {new, f">{new}"} & set(command) else []
        self.passwords |= dict.fromkeys(given, user)
        self.checker.changes.append(change)
        commands = [("MULTI",), command, ("EXEC",)] if self.random.random() < 0.15 else [command]
        self.send(node, commands, partial(self.changed, change, given, kinds == KINDS))

    def changed(self, change, given, may_follow):
        """Try the revoked password everywhere, and change the user again at nodes that have missed this."""
        may_follow = may_follow and not self.world.faults.healed
        self.checker.acknowledged(change)
        kept = [password for password in self.granted[change.user] if password not in change.revoked]
        self.granted[change.user] = kept + given
        for node in self.checker.nodes() if change.revoked else ():
            self.world.visitors.log_in(node, change.revoked[0])
            has_missed = node.members and node.front.others.shared_users and node not in change.holders
            if has_missed and may_follow and self.random.random() < 0.5:
                self.change(node, change.user, ("add", "add", "delete"))

    def sweep(self):
        """Make the users equal node by node, as the refused upgrade advises."""
        self.loop.call_later(self.random.expovariate(1 / SWEEP_MS), self.sweep)
        for user in LEAVERS:
            if left := [node for node in self.checker.nodes()
                        if node.members and (user, node.machine.disk_name) not in self.checker.own]:
                node = self.random.choice(left)
                self.send(node, [("ACL", "DELUSER", user), self.world.save], partial(self.swept, user, node))
                return

    def upgrade(self):
        self.loop.call_later(self.random.expovariate(1 / UPGRADE_MS), self.upgrade)
        if older := [node for node in self.checker.nodes()
                     if node.members and node.front.cluster_version < NEWEST]:
            self.send(self.random.choice(older), [("KV.TOPOLOGY", "UPGRADE")], lambda: None)

    def swept(self, user, node):
        self.checker.own.setdefault((user, node.machine.disk_name), self.loop.now_us)


class Session(Call):
    def __init__(self, world, node, password):
        super().__init__(world, node.machine)
        self.at, self.sent_us = node, world.loop.now_us
        self.user, self.password = world.operators.passwords[password], password


class Visitors:
    """`sessions` have logged in, and stay until their node ends them."""

    def __init__(self, world):
        self.world, self.loop, self.checker = world, world.loop, world.checker
        self.random, self.sessions = world.stream("visitors"), []
        self.loop.call_later(VISIT_MS, self.visit)

    def visit(self):
        if self.world.faults.healed:
            return
        self.loop.call_later(self.random.expovariate(1 / VISIT_MS), self.visit)
        if nodes := self.checker.nodes():
            self.log_in(self.random.choice(nodes), self.random.choice(list(self.world.operators.passwords)))
        if self.sessions:
            self.use(self.random.choice(self.sessions))

    def greet(self, node):
        """A node has just started or joined."""
        for change in () if node.stopped else self.checker.revocations[-4:]:
            self.log_in(node, change.revoked[0])

    def log_in(self, node, password):
        session = Session(self.world, node, password)
        session.ask([("AUTH", session.user, password)], partial(self.logged_in, session))
        return session

    def logged_in(self, session, reply):
        self.checker.judge(session, session.sent_us, reply == b"OK")
        if reply != b"OK":
            session.hang_up()
            return
        self.sessions.append(session)
        if len(self.sessions) > SESSIONS_MAX:
            self.sessions.pop(self.random.randrange(SESSIONS_MAX)).hang_up()

    def use(self, session):
        sent_us = self.loop.now_us
        if session.node is None:
            self.sessions.remove(session)
            if not session.at.stopped:
                self.checker.judge(session, sent_us, False)
        elif not session.is_waiting():
            session.ask([("PING",)], lambda reply: self.checker.judge(session, sent_us, reply == b"PONG"))
