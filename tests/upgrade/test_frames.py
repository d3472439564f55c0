"""The frames of the release before, as it has sent them (record_frames.py), mean the same today."""

import json
import re
from pathlib import Path

import pytest

from cluster.bus.wire import frame_of, split_frame
from resp_kv.shell.cluster.handshake import PROOF_BYTES, Greeting, Identity
from tests.e2e.cluster import SECRET
from tests.upgrade import frames
from tests.upgrade.releases import BEFORE

HERE = Path(__file__).parent
NEWER_KINDS = {"0.6.0": "e"}               # which that release cannot have sent
RECORDING = list(map(json.loads, (HERE / f"frames-{BEFORE}.jsonl").read_text().splitlines()))


@pytest.mark.parametrize("recorded", RECORDING, ids=lambda recorded: recorded["shape"])
def test_a_frame_is_read_and_written_as_it_was(recorded):
    frame = bytes.fromhex(recorded["bytes"])
    assert frames.read(frame) == (recorded["meaning"], frame)


def test_the_handshake_has_the_same_bytes():
    said = [bytes.fromhex(recorded["bytes"]) for recorded in RECORDING[:4]]
    hello, nonce, *proofs = [split_frame(frame)[4] for frame in said]
    opening, accepting = [Identity(**json.loads(body[PROOF_BYTES:])) for body in proofs]
    opener, acceptor = Greeting(SECRET.encode(), opens=True), Greeting(SECRET.encode(), opens=False)
    opener.nonce, acceptor.nonce = json.loads(hello)["nonce"].encode(), nonce
    today = [opener.hello()]
    for side, me in (acceptor, accepting), (opener, opening), (acceptor, accepting):
        today.append(side.take(*today[-1], me))
    assert [frame_of(kind, body=body) for kind, body in today] == said


def test_each_kind_of_the_manual_is_recorded():
    manual = (HERE.parents[1] / "docs/internals/wire-format.md").read_text().partition("## Kinds")[2]
    kinds = set(re.findall(r"^\| `(.)` \|", manual, re.MULTILINE)) - set(NEWER_KINDS.get(BEFORE, ""))
    assert len(kinds) > 30 and kinds <= {recorded["shape"][0] for recorded in RECORDING}


@pytest.mark.parametrize("shape", [
    "B call EVICTION-MODES", "B call EVICTION-GRANT", "B call EVICTION-RUN", "D status 0 flags 1", "X ~",
    "R comparison", "V status 0 flags 2", "X % PIN", "X % UNPIN", "X % REREAD"])
def test_what_release_0_6_0_has_added_within_a_kind_is_recorded(shape):
    assert shape in {recorded["shape"] for recorded in RECORDING}
