"""The JSON interfaces of redis-py and node-redis, on one node and on three."""

from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from tests.e2e.test_node_clients import node_js, run  # noqa: F401

PRODUCT = {"name": "Lámpa", "price": 1.0, "stock": 2 ** 62, "tags": ["a"], "sale": False,
           "parts": {"stock": 1}}


def use_every_command(client):
    documents = client.json()
    assert documents.set("product", "$", PRODUCT) and documents.set("product", ".name", "x", nx=True) is None
    assert list(documents.get("product").items()) == list(PRODUCT.items())
    assert documents.get("product", "$..stock") == [2 ** 62, 1] and documents.get("nothing") is None
    assert documents.numincrby("product", "$..stock", 1) == [2 ** 62 + 1, 2]
    assert documents.arrappend("product", "$.tags", "b", "c") == [3]
    assert documents.arrinsert("product", ".tags", 0, "z") == 4
    assert documents.arrindex("product", "$.tags", "b") == [2] and documents.arrpop("product", ".tags") == "c"
    assert documents.arrtrim("product", ".tags", 1, 1) == documents.arrlen("product", ".tags") == 1
    assert documents.strappend("product", "!", "$.name") == documents.strlen("product", "$.name") == [7]
    assert documents.toggle("product", ".sale") is True and documents.objlen("product") == len(PRODUCT)
    assert documents.merge("product", "$", {"parts": None}) and documents.clear("product", "$.tags") == 1
    assert documents.forget("product", "$.name") == documents.delete("product", "$[?(@ == true)]") == 1
    assert documents.get("product") == {"price": 1.0, "stock": 2 ** 62 + 1, "tags": []}
    assert documents.debug("MEMORY", "product") > 0
    assert documents.mset([("{a}1", "$", [1]), ("{a}2", "$", [2])])
    assert documents.mget(["{a}1", "{a}2", "{a}3"], "$[0]") == [[1], [2], None]
    with pytest.raises(redis.ResponseError, match="position 2"):
        documents.get("product", "$[")


@pytest.mark.parametrize("protocol", [2, 3])
def test_redis_py(node, protocol):
    client = node.client(protocol=protocol, decode_responses=True)
    use_every_command(client)
    assert client.json().pipeline().set("new", "$", {}).objlen("new").execute() == [True, 0]
    assert [module["name"] for module in client.info()["modules"]] == ["ReJSON"]


@pytest.mark.parametrize("database", [0, 1], ids=["spread", "whole"])
def test_redis_py_at_three_nodes(cluster, database):
    client = cluster[1].client(db=database, decode_responses=True)
    use_every_command(client)
    keys = [f"key{number}" for number in range(300)]
    assert client.json().mset([(key, "$", {"key": key}) for key in keys])
    assert client.json().mget(["nothing", *keys], ".key") == [None, *keys]


def test_redis_py_as_a_cluster_client(cluster):
    with redis.RedisCluster("127.0.0.1", cluster[0].port, decode_responses=True) as client:
        use_every_command(client)


@pytest.mark.parametrize("database", [0, 1], ids=["spread", "whole"])
def test_concurrent_changes_of_different_paths_all_stay(cluster, database):
    def count(number):
        documents = cluster[number % 3].client(db=database).json()
        documents.set("shared", f"$.n{number}", 0)
        for _ in range(50):
            documents.numincrby("shared", f"$.n{number}", 1)

    documents = cluster[0].client(db=database).json()
    documents.set("shared", "$", {"pad": "x" * 50_000})
    with ThreadPoolExecutor(6) as pool:
        list(pool.map(count, range(6)))
    assert documents.get("shared") == {"pad": "x" * 50_000} | {f"n{number}": 50 for number in range(6)}


def test_node_redis(node_js, node):  # noqa: F811
    run(node_js, "plain", node.port, "documents.mjs")


def test_node_redis_as_a_cluster_client(node_js, cluster):  # noqa: F811
    run(node_js, "cluster", cluster[0].port, "documents.mjs")
