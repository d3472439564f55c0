"""What `restore --to` writes."""

from types import SimpleNamespace

from resp_kv.cli.backups import merging
from resp_kv.cli.transfer.values import Value


def test_expiry_times_do_not_depend_on_the_clock_of_the_machine_that_restores(monkeypatch):
    written, batch = [], [Value(b"session", b"payload", 5000)]
    monkeypatch.setattr(merging, "Server", lambda _: SimpleNamespace(database=None, clock_offset_ms=60_000))
    monkeypatch.setattr(merging, "write", lambda into, values, totals: written.extend(values))
    merging.Merge("redis://target", merging.Selection()).copy_batch(batch, SimpleNamespace(database=0))
    assert written == batch
