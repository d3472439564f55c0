import pytest

from resp_kv.config.config import Config, read
from resp_kv.config.loader import ConfigurationError


@pytest.fixture(autouse=True)
def working_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize("path", ["~", "~/kv", "~anne/kv", "$HOME/kv", "${HOME}/kv"])
def test_a_folder_that_only_a_shell_understands_is_refused_until_it_holds_data(tmp_path, path):
    (tmp_path / path).mkdir(parents=True)
    with pytest.raises(ConfigurationError, match="write the full path"):
        Config({"dir": path})
    (tmp_path / path / "CURRENT").touch()
    config = Config({"dir": path})
    assert config.get("dir") == str(tmp_path / path)
    assert str(tmp_path / path) in config.notes[0]


@pytest.mark.parametrize("path", ["./~/kv", "kv~", "kv/~", "$", "a$HOME"])
def test_other_folders_with_these_signs_are_taken_as_they_are(tmp_path, path):
    config = Config({"dir": path})
    assert (config.get("dir"), config.notes) == (str(tmp_path / path), [])


def test_only_the_last_dir_counts(tmp_path):
    assert read(["--dir", "~/kv", "--dir", "kv"]).get("dir") == str(tmp_path / "kv")


@pytest.mark.parametrize("name", ["logfile", "unixsocket", "aclfile"])
def test_a_file_that_the_start_needs_is_refused_unless_its_folder_exists(tmp_path, name):
    with pytest.raises(ConfigurationError, match="write the full path"):
        Config({name: "~/file"})
    assert Config({name: "~file"}).notes == []
    (tmp_path / "kv" / "~").mkdir(parents=True)
    assert Config({"dir": "kv", name: "~/file"}).notes == []


@pytest.mark.parametrize("name", ["pidfile", "tls-cert-file"])
def test_a_file_that_a_node_may_do_without_gets_a_warning(name):
    assert "write the full path" in Config({name: "~/file"}).notes[0]


@pytest.mark.parametrize("name", ["dir", "logfile", "pidfile", "unixsocket", "aclfile", "tls-key-file"])
def test_a_nul_byte_is_refused(name):
    with pytest.raises(ConfigurationError, match="NUL"):
        Config({name: "a\0b"})


@pytest.mark.parametrize(("pattern", "said"), [
    (r"a\x00b", "NUL"), (r"a\x00/*", "NUL"), ("~/other.conf", "write the full path")])
def test_an_include_that_cannot_be_a_path(tmp_path, pattern, said):
    (tmp_path / "kv.conf").write_text(f'include "{pattern}"\n')
    with pytest.raises(ConfigurationError, match=said):
        read(["kv.conf"])
