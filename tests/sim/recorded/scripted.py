"""A run of the scenario `recorded` in which a test sends the commands, as in across/scripted.py."""

from tests.sim.across.client import Call
from tests.sim.across.scripted import MOMENT_MS, SENDER, ScriptedWorld
from tests.sim.recorded.request import Script
from tests.sim.recorded.world import RecordedWorld
from tests.sim.whole.operation import Form

AHEAD_MS = 150


class ScriptedRecording(ScriptedWorld, RecordedWorld):
    def send_script(self, *lines):
        """Return the Request. The SENDER's clock is ahead, so no stamp shows that a next write is later."""
        self.machines[SENDER].offset_ms = AHEAD_MS
        script = Script([tuple(line.split()) for line in lines], ("s0", "s1"))
        request = self.workload.request(Form.SCRIPT, [script])
        Call(self, self.machines[SENDER], iter([[request]]))
        self.wait_ms(MOMENT_MS)
        return request
