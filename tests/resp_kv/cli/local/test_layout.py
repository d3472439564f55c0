"""From options to places, and what is remembered of them."""

import pytest

from cluster.placement.document import Member, found
from resp_kv.cli.failure import Failure
from resp_kv.cli.local.layout import Layout, Place, Wish, read, settle, write


def refusal(folder, exit_code=1, **wish):
    with pytest.raises(Failure) as caught:
        settle(folder, Wish(**wish))
    assert "\n" not in str(caught.value) and caught.value.exit_code == exit_code
    return str(caught.value)


def kept(folder, **wish):
    layout = settle(folder, Wish(**wish))
    write(folder, layout)
    return layout


def test_three_nodes_if_nothing_is_said(tmp_path):
    layout = settle(tmp_path / "not there yet", Wish())
    assert layout.places == tuple(Place(port, "dc1", "1") for port in (7001, 7002, 7003))
    assert [place.bus_port for place in layout.places] == [17001, 17002, 17003]
    assert str(layout) == "--nodes 3 --port 7001 --dc dc1:3"


def test_data_centres_count_the_nodes(tmp_path):
    for wish in (Wish(dc="a:3, b:2"), Wish(nodes=5, dc="a:3,b:2")):
        layout = settle(tmp_path, wish)
        assert [place.dc for place in layout.places] == list("aaabb")
        assert str(layout) == "--nodes 5 --port 7001 --dc a:3,b:2"


def test_the_folder_of_a_node_is_not_taken_for_an_empty_one(tmp_path):
    (tmp_path / "node.json").write_text("{}")
    assert f"mv {tmp_path} {tmp_path}-cluster/node-1" in refusal(tmp_path)
    (tmp_path / "cluster.json").write_text('{"format": 2, "cluster_id": "ab"}')
    assert "one member of a cluster" in refusal(tmp_path)


def test_weights(tmp_path):
    layout = settle(tmp_path, Wish(weight="1,0.50,2"))
    assert [place.weight for place in layout.places] == ["1", "0.5", "2"]
    assert str(layout) == "--nodes 3 --port 7001 --dc dc1:3 --weight 1,0.5,2"


@pytest.mark.parametrize(
    ("wish", "told"),
    [
        (dict(dc="a"), "--dc a: 'a' is not NAME:NUMBER; write the number of nodes of each data "
                       "centre, such as --dc a:3,b:2"),
        (dict(dc="a:0"), "'a:0' is not NAME:NUMBER"),
        (dict(dc="a:1,"), "'' is not NAME:NUMBER"),
        (dict(dc="a b:1"), "'a b:1' is not NAME:NUMBER"),
        (dict(dc="a:1,a:2"), "a is there twice"),
        (dict(nodes=3, dc="a:3,b:2"), "--dc a:3,b:2 makes 5 nodes, but --nodes is 3: leave --nodes "
                                      "out, or make them agree"),
        (dict(dc="a:60,b:60"), "120 nodes on one machine: it must be 1 to 100"),
        (dict(nodes=101), "101 nodes on one machine: it must be 1 to 100"),
        (dict(nodes=0), "0 nodes on one machine: it must be 1 to 100"),
        (dict(nodes=-1), "-1 nodes on one machine"),
        (dict(weight="1,2"), "--weight 1,2 is 2 weights for 3 nodes: give one for each"),
        (dict(weight="1,2,x"), "--weight 1,2,x: argument must be a decimal number"),
        (dict(weight="1,2,0"), "--weight 1,2,0: argument must be greater than 0"),
        (dict(port=0), "--port 0 is out of range for 3 nodes: it must be 1 to 55533"),
        (dict(port=55534), "since the bus ports are 10000 higher"),
        (dict(settings=("hz",)), "--set 'hz' is not a directive and a value"),
        (dict(settings=("hz fast",)), "argument couldn't be parsed into an integer"),
        (dict(settings=("hx 1",)), "--set 'hx 1': unknown directive 'hx', did you mean 'hz'?"),
        (dict(settings=("requirepass 'x",)), "--set 'requirepass 'x': unbalanced quotes"),
        (dict(settings=("PORT 1",)), "--set 'PORT 1': resp-kv local gives each node its own port"),
        (dict(settings=("write-consistency 4",)), "can never be met with replication-factor 3"),
        (dict(dc="a:3,b:1", settings=("replication-factor a:3,b:2",)),
         "--set 'replication-factor a:3,b:2': in data centre b there is room for 1 copy of each key, "),
    ],
)
def test_refused(tmp_path, wish, told):
    assert told in refusal(tmp_path, 64, **wish)


def test_what_may_be_asked_again(tmp_path):
    first = kept(tmp_path, port=7101, dc="a:2,b:1", weight="1,1,2", settings=("hz 20",))
    assert read(tmp_path) == first
    for wish in (Wish(), Wish(nodes=3), Wish(port=7101), Wish(dc="a:2,b:1"), Wish(weight="1,1,2.0")):
        assert settle(tmp_path, wish) == first
    assert settle(tmp_path, Wish(settings=("hz 30",))) == Layout(first.places, ("hz 30",))


def test_copies_in_each_data_centre(tmp_path):
    layout = settle(tmp_path, Wish(dc="a:3,b:2", settings=("replication-factor a:3,b:2",)))
    assert list(layout.directives()) == ["--replication-factor", "a:3,b:2"]


def test_a_cluster_may_grow(tmp_path):
    first = kept(tmp_path, port=7101, dc="a:2,b:1", weight="1,1,2")
    for wish in Wish(nodes=5), Wish(dc="a:2,b:3"), Wish(weight="1,1,2,1,1", nodes=5):
        layout = settle(tmp_path, wish)
        assert layout.places == (*first.places, Place(7104, "b", "1"), Place(7105, "b", "1"))


@pytest.mark.parametrize(
    "wish", [dict(nodes=2), dict(port=7001), dict(dc="a:1,b:2"), dict(dc="a:3,b:1"), dict(weight="1,2,1")])
def test_the_nodes_that_are_there_stay_as_they_are(tmp_path, wish):
    kept(tmp_path, port=7101, dc="a:2,b:1")
    assert refusal(tmp_path, **wish) == (
        f"{tmp_path} already holds a cluster made with --nodes 3 --port 7101 --dc a:2,b:1, and its nodes "
        "stay as they are: leave these options out, or only ask for more --nodes; resp-kv cluster leave "
        "takes one out"
    )


@pytest.mark.parametrize("text", ["", "[]", "{}", '{"format": 1, "nodes": [], "set": []}',
                                  '{"format": 1, "nodes": [{"port": "x"}], "set": []}'])
def test_damaged_file(tmp_path, text):
    (tmp_path / "cluster.json").write_text(text)
    assert "cluster.json is damaged" in refusal(tmp_path)


def test_file_of_a_newer_version(tmp_path):
    (tmp_path / "cluster.json").write_text('{"format": 2}')
    assert "cluster.json has format 2, this resp-kv reads 1" in refusal(tmp_path)


def test_settings_become_arguments(tmp_path):
    layout = settle(tmp_path, Wish(settings=('requirepass "a b"', "Save 60 1")))
    assert list(layout.directives()) == ["--save", "60", "1"]
    assert layout.secret_lines() == [layout.settings[0]]


def test_standalone_is_remembered_beside_other_settings(tmp_path):
    write(tmp_path, settle(tmp_path, Wish(standalone=True)))
    again = settle(tmp_path, Wish(settings=("hz 30",)))
    assert list(again.directives()) == ["--cluster-standalone", "yes", "--hz", "30"]
    assert list(settle(tmp_path, Wish(standalone=False)).directives()) == []


def test_a_cluster_with_a_spread_database_cannot_become_standalone(tmp_path):
    write(tmp_path, settle(tmp_path, Wish()))
    (tmp_path / "node-2").mkdir()
    document = found([Member("a" * 40, "127.0.0.1", 1, 2)], 4, 1)
    (tmp_path / "node-2" / "cluster.json").write_bytes(document.json)
    with pytest.raises(Failure, match="database 0 is spread"):
        settle(tmp_path, Wish(standalone=True))


@pytest.mark.parametrize("wish, ports", [
    (Wish(), [0, 0]), (Wish(sentinel=True), [27001, 27002]),
    (Wish(sentinel=True, port=50001), [30001, 30002]),
    (Wish(sentinel=True, settings=("sentinel-port 26379",)), [26379, 26380])])
def test_sentinel_ports_are_remembered(tmp_path, wish, ports):
    write(tmp_path, settle(tmp_path, wish))
    assert list(map(settle(tmp_path, Wish()).sentinel_port, (1, 2))) == ports


@pytest.mark.parametrize("wish, ports", [
    (Wish(), [12001, 12002]), (Wish(standalone=True), [0, 0]),
    (Wish(settings=("cluster-client-port 7379",)), [7379, 7380]),
    (Wish(settings=("cluster-client-port 0",)), [12001, 12002])])
def test_ports_for_cluster_clients(tmp_path, wish, ports):
    assert list(map(settle(tmp_path, wish).cluster_client_port, (1, 2))) == ports


@pytest.mark.parametrize("wish, ports", [
    (Wish(), [0, 0]), (Wish(sentinel=True), [13001, 13002]),
    (Wish(sentinel=True, settings=("sentinel-read-port 8379",)), [8379, 8380]),
    (Wish(sentinel=True, settings=("sentinel-read-port 0",)), [0, 0])])
def test_nodes_with_a_sentinel_have_a_read_port(tmp_path, wish, ports):
    assert list(map(settle(tmp_path, wish).read_port, (1, 2))) == ports


@pytest.mark.parametrize("wish, ports", [
    (Wish(), [0, 0]), (Wish(dev=True), [14501, 14502]), (Wish(dev=True, port=55533), [63033, 63034]),
    (Wish(settings=("console-port 6399",)), [6399, 6400]),
    (Wish(dev=True, settings=("console-port 0",)), [0, 0])])
def test_console_ports_are_remembered(tmp_path, wish, ports):
    write(tmp_path, settle(tmp_path, wish))
    assert list(map(settle(tmp_path, Wish()).console_port, (1, 2))) == ports


@pytest.mark.parametrize("distance", [3, 10, 100, 1000, 2000])
def test_a_console_has_no_other_port_of_its_cluster_or_of_the_next(tmp_path, distance):
    consoles, others = set(), set()
    for port in 7001, 7001 + distance:
        layout = settle(tmp_path, Wish(port=port, sentinel=True, dev=True))
        for number, place in enumerate(layout.places, 1):
            consoles.add(layout.console_port(number))
            others |= {place.port, place.bus_port, layout.sentinel_port(number), layout.read_port(number),
                       layout.cluster_client_port(number)}
    assert len(consoles - others) == 6


def test_with_dev_a_setting_replaces_only_its_own_directive_or_user(tmp_path):
    kept(tmp_path, settings=("requirepass word", "hz 20", "user a on", "user b on"))
    kept(tmp_path, dev=True)
    kept(tmp_path, settings=("HZ 30", "user a off"))
    assert read(tmp_path).settings == ("requirepass word", "user b on", "HZ 30", "user a off")
    assert "is not a directive and a value" in refusal(tmp_path, 64, settings=("user",))
    assert kept(tmp_path, dev=False, settings=("hz 40",)).lines() == ["hz 40"]


def test_no_cluster_begins_beside_the_data_of_a_redis(tmp_path):
    (tmp_path / "dump.rdb").write_bytes(b"REDIS0011")
    with pytest.raises(Failure, match=r"holds dump\.rdb of a Redis.*resp-kv import"):
        settle(tmp_path, Wish())
