"""GEOADD and what can be asked of single places. Everything else is a command on sorted sets."""

from cluster.collections.sorted_set import SortedSet
from resp_kv.commands.geo import cells
from resp_kv.commands.sorted_sets.bodies import CH, NX, XX, add_members
from resp_kv.commands.table import KEY, arg, family
from resp_kv.errors import CommandError, SyntaxFault
from resp_kv.resp.doubles import double
from resp_kv.resp.values import NULL_ARRAY

geo_command = family("geo", "@geo", since="3.2.0")

OPTIONS = {b"NX": int(NX), b"XX": int(XX), b"CH": int(CH)}
CONTRADICTORY = int(NX | XX)
METRES = {b"M": 1.0, b"KM": 1000.0, b"FT": 0.3048, b"MI": 1609.34}
UNIT = arg("unit", "oneof", args=[
    arg("m", "pure-token", "M"), arg("km", "pure-token", "KM"), arg("ft", "pure-token", "FT"),
    arg("mi", "pure-token", "MI")])
MEMBERS = arg("member", "string", flags=["optional", "multiple"])
POSITION = [arg("longitude", "double"), arg("latitude", "double")]
ONE_STEP = "O(N), N the number of members asked for"


def unit_of(word):
    """How many metres it has."""
    if word.upper() not in METRES:
        raise CommandError("ERR unsupported unit provided. please use M, KM, FT, MI")
    return METRES[word.upper()]


def position_in(words):
    """(longitude, latitude), both within what a score can hold."""
    longitude, latitude = map(double, words)
    if abs(longitude) > cells.LONGITUDE_MAX or abs(latitude) > cells.LATITUDE_MAX:
        raise CommandError(f"ERR invalid longitude,latitude pair {longitude:f},{latitude:f}")
    return longitude, latitude


def shown_position(client, position):
    """Seventeen decimals for RESP2, as Redis prints a long double."""
    if client.resp == 3:
        return list(position)
    return [(b"%.17f" % degrees).rstrip(b"0").rstrip(b".") for degrees in position]


def shown_distance(metres):
    return b"%.4f" % metres


@geo_command(
    "geoadd", arity=-5, flags="write denyoom", complexity="O(log(N)) for each place",
    history=(("6.2.0", "NX, XX and CH"),),
    args=[KEY,
          arg("condition", "oneof", flags=["optional"], since="6.2.0", args=[
              arg("nx", "pure-token", "NX"), arg("xx", "pure-token", "XX")]),
          arg("change", "pure-token", "CH", flags=["optional"], since="6.2.0"),
          arg("data", "block", flags=["multiple"], args=[*POSITION, arg("member", "string")])],
    summary="Adds places to a sorted set, or moves those that are there.")
def geoadd(client, args):
    options, start = 0, 2
    while start < len(args) and (option := OPTIONS.get(args[start].upper())):
        options |= option
        start += 1
    if (len(args) - start) % 3 or start == len(args) or options & CONTRADICTORY == CONTRADICTORY:
        raise SyntaxFault()
    scores = [cells.score_of(*position_in(args[at:at + 2])) for at in range(start, len(args), 3)]
    return add_members(client.keyspace, args[1], options, scores, args[start + 2::3])


@geo_command("geopos", arity=-2, flags="readonly", args=[KEY, MEMBERS], complexity=ONE_STEP,
             summary="Gives longitude and latitude of places.")
def geopos(client, args):
    zset = client.keyspace.collection(args[1], SortedSet, args[2:])
    scores = map(zset.score, args[2:])
    return [NULL_ARRAY if score is None else shown_position(client, cells.position_of(score))
            for score in scores]


@geo_command("geohash", arity=-2, flags="readonly", args=[KEY, MEMBERS], complexity=ONE_STEP,
             summary="Gives places as geohashes of eleven letters.")
def geohash(client, args):
    zset = client.keyspace.collection(args[1], SortedSet, args[2:])
    return [None if score is None else cells.geohash_of(score) for score in map(zset.score, args[2:])]


@geo_command("geodist", arity=-4, flags="readonly",
             args=[KEY, arg("member1", "string"), arg("member2", "string"),
                   {**UNIT, "flags": ("optional",)}],
             summary="Gives the distance between two places.")
def geodist(client, args):
    if len(args) > 5:
        raise SyntaxFault()
    metres = unit_of(args[4]) if len(args) == 5 else 1
    zset = client.keyspace.collection(args[1], SortedSet, args[2:4])
    scores = [zset.score(member) for member in args[2:4]]
    if None in scores:
        return None
    one, other = map(cells.position_of, scores)
    return shown_distance(cells.distance(*one, *other) / metres)
