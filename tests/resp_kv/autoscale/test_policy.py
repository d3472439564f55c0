"""The policy file: defaults, and mistakes that are named."""

import pytest

from resp_kv.autoscale.policy import Policy, PolicyError, parse, read


def test_an_empty_file_is_the_defaults():
    assert parse("") == Policy()


def test_a_data_centre_differs_where_it_says_so():
    policy = parse("[nodes]\nleast = 2\nmost = 5\n[nodes.far]\nmost = 9\n[shrink]\nafter-seconds = 30")
    assert [(one.least, one.most) for one in map(policy.bounds, ("near", "far"))] == [(2, 5), (2, 9)]
    assert policy.shrink.after_seconds == 30


@pytest.mark.parametrize(("text", "told"), [
    ("[nodes", "this is not valid TOML"),
    ("grow = 3", "grow is a section"),
    ("nodes = 3", "nodes is a section"),
    ("[grow]\nafter-second = 3", "grow.after-second is unknown, did you mean grow.after-seconds?"),
    ("[grow]\nafter-seconds = '60s'", "grow.after-seconds = '60s': it is a number from 0 on, such as 60"),
    ("[nodes]\nleast = 2.5", "nodes.least = 2.5: it is a whole number"),
    ("[nodes]\nleast = true", "nodes.least = True"),
    ("[nodes.x]\nleast = 20", "nodes.x: least = 20 and most = 10"),
    ("provisioner = 'cloud'", "it is one of local, kubernetes"),
    ("provisioner = 'kubernetes'", "needs [kubernetes]"),
    ("[kubernetes]\ndc1 = 'kv'", "NAMESPACE/STATEFULSET"),
    ("[aim]\ncpu-percent = 0", "aim.cpu-percent = 0: it is above 0"),
    ("[aim]\ncpu-percent = 40", "would shrink and grow for ever"),
    ("[shrink]\nbelow-percent = 100", "shrink.below-percent = 100: it is above 0 and below 100"),
    ("[nodes]\nleest = 2", "nodes.leest is unknown, did you mean nodes.least?"),
    ("[nodes.x]\nmoost = 2", "nodes.x.moost is unknown, did you mean nodes.x.most?"),
    ("[nodes.x]\nmost = '2'", "nodes.x.most = '2': it is a whole number"),
    ("kubernetes = 3", "NAMESPACE/STATEFULSET"),
    ("[grow]\npause-seconds = nan", "grow.pause-seconds = nan: it is a number"),
    ("every-seconds = 0", "every-seconds = 0"),
])
def test_mistakes_are_named(text, told, tmp_path):
    file = tmp_path / "policy.toml"
    file.write_text(text)
    with pytest.raises(PolicyError) as error:
        read(file)
    assert told in str(error.value) and str(error.value).startswith(str(file))


def test_all_mistakes_are_told_at_once_and_a_missing_file_too(tmp_path):
    with pytest.raises(PolicyError) as error:
        parse("x = 1\nevery-seconds = 0\n[grow]\ny = 2\n[shrink]\nbelow-percent = 99")
    assert len(str(error.value).splitlines()) == 4
    with pytest.raises(PolicyError, match="cannot read the policy"):
        read(tmp_path / "none")
