"""The MemberHost of the simulator and the rigs: its files are in a dict, and it has no brake."""

from resp_kv.member.users.saved import FILE as USERS_FILE
from resp_kv.users.levels import DIRECTIVE, level_values
from resp_kv.users.versions import values_of


class MemoryHost:
    """`files` maps names to contents, and outlives the node. `report_pressure` is what a brake would call,
    and `usec_per_kib` the delay that it would have been given."""

    peers = None

    def __init__(self, files, is_reachable):
        self.files, self.is_reachable = files, is_reachable
        self.report_pressure, self.usec_per_kib = None, 0

    def is_stopping(self):
        return False

    def is_about_to_link(self):
        return False

    def until_next_ms(self, period_ms):
        return period_ms

    def report_pressure_to(self, report):
        self.report_pressure = report

    def delay_writes(self, usec_per_kib):
        self.usec_per_kib = usec_per_kib

    def users_file(self):
        return MemoryFile(self.files, USERS_FILE)

    def user_sources(self, node):
        return FixedSources(values_of(node.users) | level_values(node.config.get(DIRECTIVE)))


class MemoryFile:
    def __init__(self, files, path):
        self.files, self.path = files, path

    def read(self):
        return self.files.get(self.path)

    def write(self, content):
        self.files[self.path] = content


class FixedSources:
    """Users as on a command line that never changes: nobody edits them, and a save does not reach them."""

    def __init__(self, values):
        self.fixed = values

    def values(self):
        return self.fixed

    def by_file(self, acl_text=None):
        return {}

    def edited_ms(self, key=""):
        return 1

    def is_edited_since_record(self, key):
        return False

    def record_times(self):
        return {}

    def resume_times(self, fields):
        pass

    def note_load(self):
        pass

    def note_save(self):
        pass

    def note_rewrite(self):
        pass

    def write(self, values, *, users, requirepass):
        pass
