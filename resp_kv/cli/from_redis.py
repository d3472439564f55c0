"""`resp-kv config --from redis.conf`: what a file made for Redis means here, before anything is started."""

import json
from contextlib import suppress

from resp_kv.cli import processes
from resp_kv.cli.failure import Failure, as_failure
from resp_kv.cli.output import say, shell_word
from resp_kv.cli.running.status import ATTENTION
from resp_kv.config.config import Config
from resp_kv.config.directives import DIRECTIVES
from resp_kv.config.foreign import RENAMED
from resp_kv.config.loader import ConfigurationError, load
from resp_kv.shell import forecast


def explain(path, as_json=False):
    """Print it; the exit code: 0 if a node would start with this file, 2 if not. Raises Failure."""
    with as_failure(ConfigurationError):
        settings = load([str(path)])[1]
    problems = problems_of(settings)
    notes, in_use, unmet = [], [], {}
    with suppress(ConfigurationError):     # the other lines contradict each other, which was told
        config = Config(unblamed(settings, problems))
        problems += obstacles(config)
        notes, in_use = config.notes, forecast.ports_in_use(config)
        unmet = config.without_effect(config.get("processes") or processes.cores())
    good = unblamed(settings, problems)
    without_effect = [*idle(good, unmet), *notes]
    taken = sorted({setting.name for setting in good if counts(setting, notes)} - unmet.keys())
    if as_json:
        print(json.dumps({"starts": not problems, "problems": problems, "without_effect": without_effect,
                          "as_in_redis": taken, "ports_in_use": in_use}))
    else:
        show(f"A node does not start with {path}. Change or remove:", problems)
        show("Without effect:", without_effect)
        show("As in Redis:", [", ".join(taken)] if taken else [])
        show("Stop the server that runs there first, or change:", in_use)
        if not problems:
            say(f"A node starts with it{' once its ports are free' * bool(in_use)}: "
                f"resp-kv serve {shell_word(path)}")
    return ATTENTION if problems else 0


def problems_of(settings):
    try:
        Config(settings)
    except ConfigurationError as error:
        return str(error).splitlines()
    return []


def unblamed(settings, problems):
    return [setting for setting in settings
            if not any(problem.startswith(f"{setting.where}: ") for problem in problems)]


def obstacles(config):
    """What `serve` finds after it has read the directives."""
    count = 1
    try:
        count = processes.wanted(config)
    except Failure as failure:
        yield str(failure)
    yield from forecast.obstacles(config, count)


def counts(setting, notes):
    if any(note.startswith(f"{setting.where}: ") for note in notes):
        return False
    row = DIRECTIVES.get(RENAMED.get(setting.name, setting.name))
    return setting.name == "user" or (row is not None and not row.accepted)


def idle(settings, unmet):
    names = dict.fromkeys([setting.name for setting in settings])
    accepted = {name: DIRECTIVES[name].sentence for name in names
                if name in DIRECTIVES and DIRECTIVES[name].accepted}
    return [f"{name}: {reason}" for name, reason in (unmet | accepted).items()]


def show(title, lines):
    if lines:
        say(title)
        for line in lines:
            say(f"  {line}")
        say()
