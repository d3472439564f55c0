"""What an import that follows prints: one line when its state changes, and one each second or so."""

import time
from dataclasses import asdict, dataclass

from resp_kv.cli.output import tell

JSON_PERIOD_S, TEXT_PERIOD_S = 1.0, 5.0
SWITCHED_NOTE = "start the applications with the new address"


@dataclass
class Status:
    """The fields of --json. `lag_ms` is an upper bound, and None while unknown. `keys` counts those of the
    snapshot, and `writes` the commands of applications since then."""

    state: str
    safe_to_switch: bool = False
    lag_ms: int | None = None
    lag_bytes: int | None = None
    keys: int = 0
    writes: int = 0
    note: str = ""

    def text(self) -> str:
        facts = [f"{self.keys} keys loaded"] * bool(self.keys and self.state == "loading")
        if self.lag_bytes is not None:
            time_lag = "" if self.lag_ms is None else f"{self.lag_ms / 1000:.1f} s, "
            facts += [f"lag {time_lag}{self.lag_bytes} bytes", f"{self.writes} writes applied"]
        facts += ["safe to switch"] * self.safe_to_switch + [self.note] * bool(self.note)
        return f"{self.state}: {'; '.join(facts)}" if facts else self.state


class Reporter:
    def __init__(self, as_json: bool) -> None:
        self.as_json = as_json
        self.shown: tuple[str, bool] | None = None
        self.shown_s = 0.0

    def update(self, status: Status) -> None:
        period_s = JSON_PERIOD_S if self.as_json else TEXT_PERIOD_S
        if (status.state, status.safe_to_switch) != self.shown or time.monotonic() - self.shown_s > period_s:
            self.show(status)

    def show(self, status: Status) -> None:
        self.shown, self.shown_s = (status.state, status.safe_to_switch), time.monotonic()
        tell(self.as_json, asdict(status), status.text())
