import pytest

from tests.e2e.following.harness import Tool, real


@pytest.fixture
def source(tmp_path):
    """The machine's own Redis."""
    with real(tmp_path / "source") as client:
        yield client


@pytest.fixture
def follow(tmp_path):
    """`follow(source_url, target_url, *options)` starts the command, and ends it with the test."""
    tools = []

    def start(*arguments):
        tools.append(Tool(tmp_path, *arguments))
        return tools[-1]

    yield start
    for tool in tools:
        tool.kill()
