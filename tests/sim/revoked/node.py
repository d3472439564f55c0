"""A node with an operator's files, which the product reads and writes. Only their time is virtual."""

from math import inf
from pathlib import Path

from resp_kv.config import config
from resp_kv.shell import user_file
from resp_kv.shell.users.sources import UserSources
from tests.sim.serving import ServingNode, SimulatedHost

USERS = ("default", "ann", "bob", "cat", "dan")        # whom the operators change
LEAVERS = ("left1", "left2")                           # whom only some files still have
RIGHTS = "+ping"


def first_password(user):
    return f"{user}-0"


class Files:
    """The configuration and the aclfile on one disk. `edited_ms` is by its machine's clock."""

    def __init__(self, world, machine, leavers):
        self.machine = machine
        self.configuration = Path(world.folder, f"{machine.disk_name}.conf")
        self.users = self.configuration.with_suffix(".acl" if world.has_aclfile else ".conf")
        self.configuration.write_text(
            f"cluster-enabled yes\nrequirepass {first_password('default')}\n"
            + "cluster-standalone yes\n" * (world.layout == "standalone")
            + "cluster-autosave-users no\n" * (not world.autosaves)
            + f"aclfile {self.users}\n" * world.has_aclfile)
        self.add("admin", "+@all")
        for user in *USERS[1:], *leavers:
            self.add(user, RIGHTS)

    def add(self, user, rights):
        with open(self.users, "a") as file:
            file.write(f"user {user} on >{first_password(user)} {rights}\n")
        self.touch()

    def touch(self):
        self.edited_ms = self.machine.wall_ms()


class TimedSources(UserSources):
    def __init__(self, node, files):
        super().__init__(node)
        self.files = files

    def edited_ms(self, key=""):
        return min(self.files.edited_ms, self.files.machine.wall_ms())

    def record_times(self):
        return {}

    def write(self, values, **saved):
        self.files.touch()
        super().write(values, **saved)


class HostWithFiles(SimulatedHost):
    def read_users(self):
        return user_file.read_users(self.node.config)

    def save_users(self, text):
        user_file.save_users(self.node.config, text)


class UserNode(ServingNode):
    """`joined_us` is when it started as a member, or became one."""

    host_class = HostWithFiles
    joined_us = inf

    def build(self):
        self.operator_files = self.world.files_of(self.machine)
        super().build()
        self.note_membership()

    def new_config(self):
        self.config = config.read([str(self.operator_files.configuration)])
        return self.config

    def new_host(self):
        host = super().new_host()
        host.user_sources = lambda node: TimedSources(node, self.operator_files)
        return host

    def on_document(self, document):
        super().on_document(document)
        self.note_membership()

    def note_membership(self):
        if self.joined_us == inf:
            self.joined_us = self.loop.now_us if self.members else inf
            self.after(0.5, self.world.visitors.greet, self)

    def request_arrives(self, call):
        if call in self.sockets:
            self.sockets[call].feed(call.request)
        elif call.node is not None:
            super().request_arrives(call)
        call.request = b""

    def close(self, call):
        if call.node is None:
            super().close(call)
