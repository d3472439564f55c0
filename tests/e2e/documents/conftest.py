import pytest

from tests.e2e.documents.stand_in import loading_options
from tests.e2e.following.harness import Tool, url


@pytest.fixture(scope="session")
def with_module(tmp_path_factory):
    return loading_options(tmp_path_factory.mktemp("module"))


@pytest.fixture
def follow(tmp_path):
    """A new snapshot would hide every difference, so none may be needed."""
    tools = []

    def start(source, target, *options):
        tools.append(Tool(tmp_path, source.url, url(target), *options))
        return tools[-1]

    yield start
    for tool in tools:
        tool.kill()
    assert not any("starting over" in tool.states() for tool in tools)
