"""Which nodes a cluster on this machine has: from options to places, kept in DIR/cluster.json.

The layout is written before the first node starts, and a later start must ask for the same, for nothing, or
for more nodes, which then join: those that are there keep their ports and data centres. Fewer there are by
`resp-kv cluster leave`. `--set` is remembered too, but may change: it only concerns how nodes run. The
defaults of `--dev` lie beneath those settings, and are not stored among them.

    cluster.json   {"format": 1, "nodes": [{"port": 7001, "dc": "dc1", "weight": "1"}, ...],
                    "set": ["maxmemory 1gb", ...], "standalone": false, "sentinel": true, "dev": true}
    secret         cluster-secret of its nodes, drawn once, readable by nobody else
    node-count     among how many nodes a limit on memory is divided
"""

import itertools
import json
import re
import secrets
from dataclasses import asdict, dataclass
from pathlib import Path

from cluster.placement.copies import shortage
from cluster.placement.databases import is_whole
from cluster.placement.document import DOCUMENT_FILE, DocumentError, from_json
from resp_kv.atomic_file import write_and_rename
from resp_kv.cli.failure import Failure, UsageFailure, as_failure
from resp_kv.cli.output import shell_word
from resp_kv.config.config import Config
from resp_kv.config.kinds import Copies, Weight
from resp_kv.config.loader import ConfigurationError, Setting
from resp_kv.config.secrets import SECRET
from resp_kv.config.words import UnbalancedQuotes, split_words
from resp_kv.shell.identity import FILE as IDENTITY_FILE
from resp_kv.shell.redis_folder import why_of_redis
from resp_kv.shell.unfinished_folder import why_unfinished

FORMAT = 1
NODES, PORT, DC = 3, 7001, "dc1"              # of a new cluster, where no option says otherwise
NODES_MAX = 100
BUS_OFFSET = 10_000
CLUSTER_CLIENT_OFFSET = 5_000
READ_OFFSET = 6_000
CONSOLE_OFFSET = 7_500                        # clusters at 7001, 8001, ... have the full thousands
SENTINEL_OFFSET = 20_000
OWN = frozenset(                              # each node has its own value of these
    """bind cluster-enabled cluster-port cluster-secret cluster-seeds daemonize dir logfile node-dc node-rack
    node-server node-weight pidfile port unixsocket""".split()
)
_DC = re.compile(r"([A-Za-z0-9_.-]+):([1-9][0-9]{0,3})")


@dataclass(frozen=True, slots=True)
class Wish:
    """Options as they were given; None (or no settings) where they were not."""

    nodes: int | None = None
    port: int | None = None
    dc: str | None = None
    weight: str | None = None
    settings: tuple[str, ...] = ()
    standalone: bool | None = None
    sentinel: bool | None = None
    dev: bool | None = None


@dataclass(frozen=True, slots=True)
class Place:
    """Where one node runs. Its bus port follows from its port."""

    port: int
    dc: str
    weight: str

    @property
    def bus_port(self):
        return self.port + BUS_OFFSET


@dataclass(frozen=True, slots=True)
class Layout:
    places: tuple[Place, ...]
    settings: tuple[str, ...]
    standalone: bool = False
    sentinel: bool = False
    dev: bool = False

    def lines(self):
        """Return the directives for all nodes: those of flags, then those of --set."""
        return ["cluster-standalone yes"] * self.standalone + list(self.settings)

    @property
    def refuses_shared_users(self) -> bool:
        return self.value_of("cluster-shared-users").lower() == "no" and not self.is_standalone

    @property
    def is_standalone(self):
        return self.standalone or self.value_of("cluster-standalone").lower() == "yes"

    def directives(self):
        """These as arguments of `resp-kv serve`, without the secret ones."""
        for line in self.lines():
            name, *words = split_words(line)
            if name.lower() not in SECRET:
                yield from (f"--{name.lower()}", *words)

    def secret_lines(self):
        """Those that must not stand on a command line."""
        return [line for line in self.settings if split_words(line)[0].lower() in SECRET]

    def value_of(self, directive):
        """What --set gives it, the last time; "" without."""
        value = ""
        for line in self.settings:
            name, *words = _words_of(line)
            if name == directive:
                value = words[0]
        return value

    def sentinel_port(self, number):
        """Return the Sentinel port of a node, or 0. --set may name that of the first node."""
        first = int(self.value_of("sentinel-port") or 0)
        if not first and self.sentinel:
            first = self.places[0].port
            first += SENTINEL_OFFSET if first + SENTINEL_OFFSET + NODES_MAX <= 65_535 else -SENTINEL_OFFSET
        return first and first + number - 1

    def read_port(self, number):
        """Return a node's sentinel-read-port, or 0. --set may name that of the first node, or 0."""
        usual = self.places[0].port + READ_OFFSET if self.sentinel_port(1) else 0
        first = int(self.value_of("sentinel-read-port") or usual)
        return first and first + number - 1

    def cluster_client_port(self, number):
        """Return a node's port for cluster clients, or 0. --set may name that of the first node."""
        if self.is_standalone:
            return 0
        first = int(self.value_of("cluster-client-port") or 0) or self.places[0].port + CLUSTER_CLIENT_OFFSET
        return first + number - 1

    def console_port(self, number: int) -> int:
        """Return a node's console-port, or 0. --set may name that of the first node, or 0."""
        usual = self.places[0].port + CONSOLE_OFFSET if self.dev else 0
        first = int(self.value_of("console-port") or usual)
        return first and first + number - 1

    def __str__(self):
        """The options that ask for these places."""
        dcs = [place.dc for place in self.places]
        counts = ",".join(f"{dc}:{len(list(group))}" for dc, group in itertools.groupby(dcs))
        text = f"--nodes {len(dcs)} --port {self.places[0].port} --dc {counts}"
        weights = [place.weight for place in self.places]
        return text if set(weights) == {"1"} else f"{text} --weight {','.join(weights)}"


def settle(folder: Path, wish: Wish) -> Layout:
    """The layout to start; Failure when the wish makes no sense, or not with what is there."""
    if reason := why_unfinished(folder):
        raise Failure(reason)
    remembered = read(folder)
    if remembered is None and (folder / IDENTITY_FILE).exists():
        beside = shell_word(f"{folder.resolve()}-cluster")
        raise Failure(f"{folder} is the data folder of a single node, and a cluster here would start without "
                      f"its keys. To grow it, stop the node and make it the first one: mkdir {beside} && mv "
                      f"{shell_word(folder.resolve())} {beside}/node-1 && resp-kv local --dir {beside}"
                      + " --standalone" * bool(wish.standalone))
    if remembered is None and (reason := why_of_redis(folder)):
        raise Failure(reason)
    layout = _new(wish) if remembered is None else _again(folder, remembered, wish)
    config = config_of(layout)
    if config.get("cluster-standalone") and not (remembered and remembered.is_standalone):
        _check_whole(folder)
    if remembered is None:
        _check_copies(config.get("replication-factor"), layout.places)
    return layout


def config_of(layout: Layout) -> Config:
    """Return the configuration that all nodes share."""
    return _check_settings(layout.lines())


def read(folder: Path) -> Layout | None:
    path = folder / "cluster.json"
    try:
        stored = json.loads(path.read_bytes())
        if "cluster_id" in stored:
            raise Failure(f"{folder} is the data folder of one member of a cluster: start it with resp-kv "
                          "serve --cluster-enabled yes, or name the folder that holds node-1, node-2, ...")
        if stored["format"] != FORMAT:
            raise Failure(f"{path} has format {stored['format']}, this resp-kv reads {FORMAT}")
        places = tuple(Place(int(node["port"]), str(node["dc"]), str(node["weight"]))
                       for node in stored["nodes"])
        if not places:
            raise ValueError("no nodes")
        return Layout(places, tuple(map(str, stored["set"])), bool(stored.get("standalone")),
                      bool(stored.get("sentinel")), bool(stored.get("dev")))
    except (FileNotFoundError, NotADirectoryError):
        return None
    except OSError as error:
        raise Failure(f"cannot read {path}: {error.strerror}") from None
    except (ValueError, KeyError, TypeError) as error:
        raise Failure(f"{path} is damaged ({error}); remove it and give --nodes, --port, --dc and "
                      "--weight as they were. If it is another program's, choose another --dir") from None


def write(folder: Path, layout: Layout) -> None:
    nodes = [asdict(place) for place in layout.places]
    text = json.dumps({"format": FORMAT, "nodes": nodes, "set": layout.settings,
                       "standalone": layout.standalone, "sentinel": layout.sentinel, "dev": layout.dev},
                      indent=2)
    # For its owner alone: --set may have given a password.
    write_and_rename(folder / "cluster.json", f"{text}\n".encode(), 0o600)


def secret(folder: Path) -> str:
    """What the nodes of this folder know each other by; the first call makes it."""
    path = folder / "secret"
    try:
        return path.read_text(encoding="utf-8-sig").strip()
    except FileNotFoundError:
        made = secrets.token_hex(32)
    write_and_rename(path, f"{made}\n".encode(), 0o600)
    return made


def _new(wish):
    dcs = _data_centres(wish) if wish.dc else [DC] * _counted(NODES if wish.nodes is None else wish.nodes)
    weights = _weights(wish, len(dcs)) if wish.weight else ["1"] * len(dcs)
    return Layout(_placed(PORT if wish.port is None else wish.port, dcs, weights), wish.settings,
                  bool(wish.standalone), bool(wish.sentinel), bool(wish.dev))


def _placed(port, dcs, weights):
    port_max = 65_535 - BUS_OFFSET - len(dcs) + 1
    if not 1 <= port <= port_max:
        raise UsageFailure(f"--port {port} is out of range for {len(dcs)} nodes: it must be 1 to {port_max}, "
                           f"since the bus ports are {BUS_OFFSET} higher")
    return tuple([Place(port + i, dc, weight) for i, (dc, weight) in enumerate(zip(dcs, weights))])


def _again(folder, remembered, wish):
    places = _grown(remembered.places, wish)
    if places[:len(remembered.places)] != remembered.places:
        raise Failure(
            f"{folder} already holds a cluster made with {remembered}, and its nodes stay as they are: leave "
            "these options out, or only ask for more --nodes; resp-kv cluster leave takes one out"
        )
    dev = remembered.dev if wish.dev is None else wish.dev
    settings = _merged(remembered.settings, wish.settings) if dev else wish.settings or remembered.settings
    return Layout(places, settings,
                  remembered.standalone if wish.standalone is None else wish.standalone,
                  remembered.sentinel if wish.sentinel is None else wish.sentinel, dev)


def _merged(remembered: tuple[str, ...], given: tuple[str, ...]) -> tuple[str, ...]:
    """Return the given lines, after the remembered ones that are about something else."""
    subjects = set(map(_subject_of, given))
    return (*[line for line in remembered if _subject_of(line) not in subjects], *given)


def _subject_of(line: str) -> tuple[str, ...]:
    """Return the directive of a line, with the user that it is about, if any."""
    name, *words = _words_of(line)
    return (name, words[0]) if name in ("user", "user-consistency") else (name,)


def _grown(places, wish):
    """These places and those that are wanted besides; fewer, or others, if that is what is asked for."""
    dcs = [place.dc for place in places]
    if wish.dc:
        dcs = _data_centres(wish)
    elif wish.nodes is not None:
        dcs = (dcs + dcs[-1:] * _counted(wish.nodes))[:wish.nodes]
    weights = [place.weight for place in places] + ["1"] * len(dcs)
    if wish.weight:
        weights = _weights(wish, len(dcs))
    return _placed(places[0].port if wish.port is None else wish.port, dcs, weights)


def _data_centres(wish):
    """The data centre of each node: "a:3,b:2" is a, a, a, b, b."""
    dcs = []
    for part in wish.dc.split(","):
        match = _DC.fullmatch(part.strip())
        if match is None:
            raise UsageFailure(f"--dc {wish.dc}: '{part.strip()}' is not NAME:NUMBER; "
                               "write the number of nodes of each data centre, such as --dc a:3,b:2")
        if match[1] in dcs:
            raise UsageFailure(f"--dc {wish.dc}: {match[1]} is there twice")
        dcs += [match[1]] * _counted(int(match[2]))
    if wish.nodes not in (None, len(dcs)):
        raise UsageFailure(f"--dc {wish.dc} makes {len(dcs)} nodes, but --nodes is {wish.nodes}: "
                           "leave --nodes out, or make them agree")
    _counted(len(dcs))
    return dcs


def _counted(nodes):
    if not 1 <= nodes <= NODES_MAX:
        raise UsageFailure(f"{nodes} nodes on one machine: it must be 1 to {NODES_MAX}")
    return nodes


def _weights(wish, nodes):
    """One canonical text of a weight for each node."""
    words = wish.weight.split(",")
    if len(words) != nodes:
        raise UsageFailure(f"--weight {wish.weight} is {len(words)} weights for {nodes} nodes: "
                           "give one for each, such as --weight 1,1,2")
    kind = Weight()
    with as_failure(ValueError, prefix=f"--weight {wish.weight}: ", kind=UsageFailure):
        return [kind.show(kind.parse_word(word.strip())) for word in words]


def _check_settings(lines):
    """What the --set lines make; Failure where no node could start with them, before any has started."""
    settings = []
    for line in lines:
        name, *words = _words_of(line)
        if name in OWN:
            raise UsageFailure(f"--set '{line}': resp-kv local gives each node its own {name}")
        settings.append(Setting(name, tuple(words), f"--set '{line}'"))
    with as_failure(ConfigurationError, kind=UsageFailure):
        return Config(settings)


def _words_of(line: str) -> list[str]:
    """Return the directive of a --set line in lower case, and at least one more word. Raises Failure."""
    with as_failure(UnbalancedQuotes, prefix=f"--set '{line}': ", kind=UsageFailure):
        words = split_words(line)
    if len(words) < 2:
        raise UsageFailure(
            f"--set '{line}' is not a directive and a value, such as --set 'maxmemory 1gb'")
    return [words[0].lower(), *words[1:]]


def spread_databases(folder: Path) -> list[int]:
    """Return the spread databases of the folder's cluster, if it has been founded. A later --set does not
    change them."""
    for path in sorted(folder.glob(f"node-*/{DOCUMENT_FILE}")):
        try:
            numbers = from_json(path.read_bytes()).databases
        except (OSError, DocumentError):
            continue                       # its node reports that
        return [logical for logical, number in enumerate(numbers) if not is_whole(number)]
    return []


def _check_whole(folder):
    """Raise Failure if the folder holds a cluster with a spread database, which cannot become whole."""
    if spread := spread_databases(folder):
        raise Failure(f"{folder} holds a cluster whose database {spread[0]} is spread over the nodes, so "
                      "it cannot be standalone. Start a new one with another --dir and --port, and copy "
                      "the data with resp-kv import")


def _check_copies(copies, places):
    """Failure where data centres that are to have copies have too few nodes: no cluster would be founded."""
    complaint = shortage([(place.dc, place.port) for place in places], copies)
    if complaint and isinstance(copies, dict):
        raise UsageFailure(f"--set 'replication-factor {Copies().show(copies)}': {complaint}")
