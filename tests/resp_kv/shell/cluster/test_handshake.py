"""Two sides that greet each other by hand, and whoever comes between them."""

import json

import pytest

from resp_kv.shell.cluster.handshake import (
    PROTOCOL,
    BadGreeting,
    Greeting,
    Identity,
    Purpose,
    Refusal,
)
from resp_kv.shell.rollback.runs import Position

SECRET = b"s" * 32
ANNE, BEN = (Identity("", letter * 40, 7, 1_700_000_000_000) for letter in "ab")


def pair(opener=SECRET, acceptor=SECRET):
    return Greeting(opener, opens=True), Greeting(acceptor, opens=False)


def greet(opener, acceptor, anne=ANNE, ben=BEN):
    """Everything that was said."""
    said = [opener.hello()]
    while said[-1] is not None:
        side, me = (acceptor, ben) if len(said) % 2 else (opener, anne)
        said.append(side.take(*said[-1], me))
    return said[:-1]


def test_both_learn_who_is_there():
    opener, acceptor = pair()
    assert "".join([kind for kind, _ in greet(opener, acceptor)]) == "HICJ"
    assert (opener.other, acceptor.other) == (BEN, ANNE)


def test_each_side_learns_what_the_other_has_heard_of_it_and_that_one_only_asks():
    heard = {ANNE.node: Position(7, 1, 10), BEN.node: Position(7, 2, 20)}
    opener, acceptor = Greeting(SECRET, True, heard=heard), Greeting(SECRET, False, heard=heard)
    greet(opener, acceptor, ANNE._replace(expects=BEN.node), BEN._replace(only_asks=True))
    assert (opener.other.heard, acceptor.other.heard) == (heard[ANNE.node], heard[BEN.node])
    assert opener.only_asks and acceptor.only_asks


@pytest.mark.parametrize("heard", [7, "abc", [1, 2], [1, 0, 3], [1, 2, -1], [1 << 31, 2, 3], [1, 2, 3.5]])
def test_an_impossible_position_is_a_bad_greeting(heard):
    opener = Greeting(SECRET, True, heard={"": heard})
    with pytest.raises(BadGreeting):
        greet(opener, Greeting(SECRET, False))


def test_without_a_secret_the_same():
    opener, acceptor = pair(b"", b"")
    greet(opener, acceptor)
    assert (opener.other, acceptor.other) == (BEN, ANNE)


def test_the_acceptor_tells_nothing_before_the_proof():
    opener, acceptor = pair()
    kind, body = acceptor.take(*opener.hello(), BEN)
    assert kind == "I" and len(body) == 32 and set(body) <= set(b"0123456789abcdef")


def test_the_opener_proves_itself_first():
    opener, acceptor = pair(acceptor=b"t" * 32)
    with pytest.raises(Refusal, match="the cluster-secret differs"):
        greet(opener, acceptor)
    assert acceptor.other is None and opener.other is None


def test_an_impostor_behind_the_address_is_not_believed():
    """It cannot check the opener's proof, and takes it as it comes."""
    opener, impostor = pair()
    answer = impostor.take(*opener.hello(), BEN)
    opener.take(*answer, ANNE)
    for proof in (b"", b"0" * 64, opener.proof):                  # its own, sent back
        with pytest.raises(Refusal, match="the cluster-secret differs"):
            opener.take("J", proof + BEN.encoded(), ANNE)
        opener.expected = "J"
    assert opener.other is None


def test_a_proof_is_good_once():
    opener, acceptor = pair()
    _, _, (_, proof), _ = greet(opener, acceptor)
    _, again = pair()
    again.take("H", json.dumps({"protocol": PROTOCOL, "nonce": opener.nonce.decode()}).encode(), BEN)
    with pytest.raises(Refusal):
        again.take("C", proof, BEN)


def test_a_proof_is_good_for_one_node():
    """Nobody in between can make another node of the one that proved itself."""
    opener, acceptor = pair()
    kind, body = opener.take(*acceptor.take(*opener.hello(), BEN), ANNE)
    with pytest.raises(Refusal):
        acceptor.take(kind, body.replace(b"a" * 40, b"c" * 40), BEN)


def test_an_acceptor_opens_nothing_with_what_it_is_told():
    """A stranger calls Ben, while Ben calls the stranger, and gives each what the other one said."""
    ben_opens, ben_accepts = pair()
    challenge = ben_accepts.take(*ben_opens.hello(), BEN)
    proof = ben_opens.take(*challenge, BEN)
    with pytest.raises(Refusal, match="both nodes have the id"):
        ben_accepts.take(*proof, BEN)


@pytest.mark.parametrize(("mine", "theirs", "fit"), [
    ("c", "c", True), ("c", "", True), ("", "c", True), ("c", "d", False)])
def test_clusters_that_fit_together(mine, theirs, fit):
    anne, ben = ANNE._replace(cluster=mine * 40), BEN._replace(cluster=theirs * 40)
    opener, acceptor = pair()
    if fit:
        assert len(greet(opener, acceptor, anne, ben)) == 4
        return
    with pytest.raises(Refusal, match=f"this node belongs to cluster {theirs * 40}, the other one to {mine}"):
        greet(opener, acceptor, anne, ben)


@pytest.mark.parametrize(("version", "shown"), [
    *[(other, str(other)) for other in (*range(1, PROTOCOL), PROTOCOL + 1)],
    ("3\n", "unknown"), (None, "unknown"),
    (10**400, "unknown"), (-1, "unknown"), ([], "unknown")])
def test_other_versions_are_told_which_this_one_is(version, shown):
    words = {"protocol": version, "cluster": "", "node": "x", "nonce": "0" * 32}
    with pytest.raises(Refusal, match=f"^bus protocol {shown} is spoken there, {PROTOCOL} here: "):
        Greeting(SECRET, opens=False).take("H", json.dumps(words).encode(), BEN)


def test_the_version_before_reads_which_this_one_is():
    """It looked for "protocol" in the first message, and refuses with both numbers."""
    _, body = Greeting(SECRET, opens=True).hello()
    assert json.loads(body)["protocol"] == PROTOCOL


@pytest.mark.parametrize("body", [
    b"", b"[]", b"7", b"{", b"\xff", b"[" * 4000, b"{}", b'{"protocol": %d}' % PROTOCOL,
    *[json.dumps({"protocol": PROTOCOL, "nonce": nonce}).encode() for nonce in (5, "0" * 31, "G" * 32)]])
def test_damaged_greetings(body):
    with pytest.raises(BadGreeting):
        Greeting(SECRET, opens=False).take("H", body, BEN)


@pytest.mark.parametrize("words", [
    {}, {"node": "a"}, {"node": "\n" * 40}, {"generation": -1}, {"generation": 1 << 32}, {"generation": True},
    {"system_ms": "now"}, {"system_ms": -1}, {"clock_flags": None},
    {"clock_ms": "now"}, {"clock_ms": 1 << 60}, {"cluster": "x"}, {"oldest": 0}, {"oldest": 9},
    {"newest": "2"}, {"newest": 10**30}])
def test_who_proves_to_be_nobody(words):
    opener, acceptor = pair()
    opener.take(*acceptor.take(*opener.hello(), BEN), ANNE)
    opener.proof = b""
    text = json.dumps(ANNE._asdict() | words if words else {}).encode()
    with pytest.raises(BadGreeting):
        acceptor.take("C", opener.prove(b"opener", text) + text, BEN)


@pytest.mark.parametrize("kind", "ICJEGW?")
def test_out_of_turn(kind):
    with pytest.raises(BadGreeting, match="out of turn"):
        Greeting(SECRET, opens=False).take(kind, b"", BEN)
    with pytest.raises(BadGreeting, match="out of turn"):
        Greeting(SECRET, opens=True).take("H" if kind == "I" else kind, b"", ANNE)


def test_a_later_version_that_speaks_this_one_is_let_in():
    words = {"protocol": PROTOCOL, "newest": PROTOCOL + 1, "nonce": "0" * 32}
    assert Greeting(SECRET, opens=False).take("H", json.dumps(words).encode(), BEN)[0] == "I"


@pytest.mark.parametrize(("annes", "bens", "version"), [
    ((1, 1), (1, 2), 1), ((1, 2), (1, 2), 2), ((2, 3), (1, 2), 2), ((2, 2), (1, 2), 2)])
def test_a_link_has_the_newest_version_that_both_speak(annes, bens, version):
    opener, acceptor = pair()
    greet(opener, acceptor, Identity(*ANNE[:5], *annes), Identity(*BEN[:5], *bens))
    assert opener.version == acceptor.version == version


@pytest.mark.parametrize(("annes", "bens", "older"), [((1, 1), (2, 2), "a"), ((2, 3), (1, 1), "b")])
def test_without_a_common_version_the_older_node_is_named(annes, bens, older):
    with pytest.raises(Refusal, match=f"cluster version 2 is needed, and node {older * 8} knows up to 1"):
        greet(*pair(), Identity(*ANNE[:5], *annes), Identity(*BEN[:5], *bens))


def test_nobody_in_between_can_lower_the_version():
    opener, acceptor = pair()
    kind, body = opener.take(*acceptor.take(*opener.hello(), BEN), ANNE._replace(newest=2))
    with pytest.raises(Refusal, match="the cluster-secret differs"):
        acceptor.take(kind, body.replace(b'"newest": 2', b'"newest": 1'), BEN)


def test_fields_of_a_later_release_are_ignored():
    opener, acceptor = pair()
    opener.take(*acceptor.take(*opener.hello(), BEN), ANNE)
    opener.proof = b""
    text = json.dumps(ANNE._asdict() | {"more": 1}).encode()
    assert acceptor.take("C", opener.prove(b"opener", text) + text, BEN)[0] == "J"
    assert acceptor.other == ANNE


OLD, NEW, OTHER = SECRET, b"n" * 32, b"o" * 32


def with_secrets(opener, acceptor):
    return [Greeting(secrets[0], opens, old_secret=b"".join(secrets[1:]))
            for secrets, opens in ((opener, True), (acceptor, False))]


@pytest.mark.parametrize(("one", "other", "used"), [
    ((NEW, OLD), (OLD,), OLD), ((NEW, OLD), (NEW,), NEW), ((NEW, OLD), (NEW, OLD), NEW),
    ((NEW, OLD), (OTHER, NEW), NEW), ((NEW, b"none"), (b"",), b""), ((NEW, b"none"), (NEW,), NEW)])
def test_nodes_meet_while_they_share_a_secret(one, other, used):
    for opener, acceptor in with_secrets(one, other), with_secrets(other, one):
        greet(opener, acceptor)
        assert opener.secret == acceptor.secret == used
        assert opener.channel_keys() == acceptor.channel_keys()[::-1]


def test_the_proofs_say_that_a_channel_is_for_a_transfer():
    opener, acceptor = Greeting(SECRET, True, Purpose.TRANSFER), Greeting(SECRET, False)
    greet(opener, acceptor)
    assert acceptor.purpose is Purpose.TRANSFER
    assert opener.channel_keys() == acceptor.channel_keys()[::-1]
    opener = Greeting(SECRET, True, Purpose.TRANSFER)
    kind, body = opener.hello()
    opener.hello = lambda: (kind, body.replace(b'"transfer": true', b'"transfer": false'))
    with pytest.raises(Refusal, match="the cluster-secret differs"):
        greet(opener, Greeting(SECRET, False))


def test_two_secrets_let_nobody_in_who_has_neither():
    for opener, acceptor in with_secrets((NEW, OLD), (OTHER,)), with_secrets((b"",), (NEW, OLD)):
        with pytest.raises(Refusal, match="the cluster-secret differs"):
            greet(opener, acceptor)
