import pytest

from tests.resp_kv.routing.across.five_nodes import five_nodes


@pytest.fixture
def cluster():
    with five_nodes() as made:
        yield made


@pytest.fixture
def client(cluster):
    return cluster.connect(0)
