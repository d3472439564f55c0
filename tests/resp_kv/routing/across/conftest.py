"""The two ways in which an attempt treats keys that it only reads."""

import pytest

from resp_kv.routing.across.transaction import Transaction


@pytest.fixture
def marked_reads(monkeypatch):
    """Every attempt marks them, as it does after a failed check."""
    monkeypatch.setattr(Transaction, "marks_reads", True)


@pytest.fixture(params=["compared", "marked"])
def both_reads(request):
    if request.param == "marked":
        request.getfixturevalue("marked_reads")
