"""What is made for a Redis Sentinel, and rename-command, are refused with our way of doing that."""

import pytest

from resp_kv.config.config import read
from resp_kv.config.loader import ArgumentError, ConfigurationError

REWRITTEN = """
port 26379
daemonize no
sentinel monitor shop 10.0.0.1 6379 2
sentinel auth-pass shop hidden
SENTINEL resolve-hostnames no
sentinel rename-command shop CONFIG hidden
user default on nopass sanitize-payload ~* &* +@all
sentinel monitor jobs 10.0.0.2 6379 2
sentinel known-replica shop 10.0.0.3 6379
sentinel current-epoch 0
"""


def refusal(tmp_path, text, *arguments):
    (path := tmp_path / "file.conf").write_text(text)
    with pytest.raises(ConfigurationError) as caught:
        read([str(path), *arguments])
    assert "hidden" not in str(caught.value) and "\n" not in str(caught.value)
    return caught.value


@pytest.mark.parametrize("arguments", [(), ("--sentinel",)])
def test_a_sentinels_file_gets_one_error(tmp_path, arguments):
    assert "`sentinel-port 26379` and `sentinel-master shop`, `sentinel-master jobs`" in str(
        refusal(tmp_path, REWRITTEN, *arguments))


def test_the_flag_is_a_mistake_of_the_command_line(tmp_path):
    error = refusal(tmp_path, "", "--sentinel")
    assert isinstance(error, ArgumentError) and "sentinel-port" in str(error)


def test_a_renamed_command_keeps_its_new_name_secret(tmp_path):
    assert "ACL SETUSER" in str(refusal(tmp_path, "rename-command CONFIG hidden"))
