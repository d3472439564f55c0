"""Places within a circle or a box: GEOSEARCH, and the older GEORADIUS with its four forms."""

from functools import partial
from operator import itemgetter

from cluster.collections.sorted_set import SortedSet
from resp_kv.commands import parsing
from resp_kv.commands.geo import cells
from resp_kv.commands.geo.areas import order_around
from resp_kv.commands.geo.places import (
    POSITION,
    UNIT,
    geo_command,
    position_in,
    shown_distance,
    shown_position,
    unit_of,
)
from resp_kv.commands.sorted_sets.ranges import store
from resp_kv.commands.table import KEY, arg
from resp_kv.errors import CommandError, SyntaxFault
from resp_kv.resp.doubles import double

NO_SUCH_MEMBER = "ERR could not decode requested zset member"


class Search:
    """Where to look, and what to tell. `width` and `height` are metres; both None: a circle."""

    def __init__(self, zset, name):
        self.zset, self.name = zset, name
        self.centre = self.radius = self.width = self.height = None
        self.from_member = self.by_shape = False
        self.metres, self.order, self.count, self.any = 1.0, None, 0, False
        self.with_distance = self.with_hash = self.with_position = False
        self.target, self.store_distance = None, False

    def centre_on(self, member):
        """Without a key there is nothing to look for, so any centre will do."""
        self.from_member = True
        if len(self.zset):
            score = self.zset.score(member)
            if score is None:
                raise CommandError(NO_SUCH_MEMBER)
            self.centre = cells.position_of(score)

    def take_circle(self, words):
        self.radius = metres_in(words[0], "radius")
        if self.radius < 0:
            raise CommandError("ERR radius cannot be negative")
        self.metres = unit_of(words[1])
        self.radius *= self.metres
        self.by_shape = True

    def take_box(self, words):
        width, height = metres_in(words[0], "width"), metres_in(words[1], "height")
        if width < 0 or height < 0:
            raise CommandError("ERR height or width cannot be negative")
        self.metres = unit_of(words[2])
        self.width, self.height = width * self.metres, height * self.metres
        self.by_shape = True

    def options(self, words, *, shapes=False, storing=False):
        """The words behind key and, in the older commands, centre and radius."""
        flags = {b"WITHDIST": "with_distance", b"WITHHASH": "with_hash", b"WITHCOORD": "with_position",
                 b"ANY": "any"}
        at = 0
        while at < len(words):
            token, more = words[at].upper(), len(words) - at - 1
            if token in flags:
                setattr(self, flags[token], True)
            elif token in (b"ASC", b"DESC"):
                self.order = token
            elif token == b"COUNT" and more:
                at += 1
                self.count = parsing.integer(words[at])
                if self.count <= 0:
                    raise CommandError("ERR COUNT must be > 0")
            elif storing and token in (b"STORE", b"STOREDIST") and more:
                at += 1
                self.target, self.store_distance = words[at], token == b"STOREDIST"
            elif shapes and token == b"STOREDIST" and self.target is not None:
                self.store_distance = True
            else:
                at += self.take_shape(token, words[at + 1:at + 4]) if shapes else refuse()
            at += 1

    def take_shape(self, token, words):
        """How many words it has taken."""
        if token == b"FROMMEMBER" and words and (self.centre is None or self.from_member):
            self.centre_on(words[0])
            return 1
        if token == b"FROMLONLAT" and len(words) >= 2 and not self.from_member:
            self.centre = position_in(words[:2])
            return 2
        if token == b"BYRADIUS" and len(words) >= 2 and self.width is None:
            self.take_circle(words)
            return 2
        if token == b"BYBOX" and len(words) >= 3 and self.radius is None:
            self.take_box(words)
            return 3
        return refuse()

    def check(self, *, shapes=False):
        if self.target is not None and (self.with_distance or self.with_hash or self.with_position):
            what = "GEOSEARCHSTORE" if shapes else "STORE option in GEORADIUS"
            raise CommandError(
                f"ERR {what} is not compatible with WITHDIST, WITHHASH and WITHCOORD options")
        if self.centre is None and not self.from_member:
            raise CommandError("ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for "
                               + self.name)
        if not self.by_shape:
            raise CommandError(f"ERR exactly one of BYRADIUS and BYBOX can be specified for {self.name}")
        if self.any and not self.count:
            raise CommandError("ERR the ANY argument requires COUNT argument")

    # -- the search itself --------------------------------------------------------------------

    def found(self):
        """Return [(metres away, score, member), ...], sorted and counted as asked."""
        if not len(self.zset):
            return []
        half_width = self.radius if self.width is None else self.width / 2
        half_height = self.radius if self.height is None else self.height / 2
        places = cells.find_places(self.zset, *self.centre, half_width, half_height, self.width is None,
                                   self.count if self.any else 0)
        if self.order is not None or (self.count and not self.any):
            places.sort(key=itemgetter(0), reverse=self.order == b"DESC")
        elif len(places) > 1 and not self.count:
            order = order_around(self.centre, half_width, half_height, self.radius)
            places.sort(key=lambda place: (order(cells.position_of(place[1])), place[1]))
        return places[:self.count or None]

    def reply(self, client):
        places = self.found()
        if self.target is not None:
            return store(client, self.target, [(member, away / self.metres if self.store_distance else score)
                                               for away, score, member in places])
        if not (self.with_distance or self.with_hash or self.with_position):
            return [member for _, _, member in places]
        return [self.described(client, *place) for place in places]

    def described(self, client, away, score, member):
        shown = [member]
        if self.with_distance:
            shown.append(shown_distance(away / self.metres))
        if self.with_hash:
            shown.append(int(score))
        if self.with_position:
            shown.append(shown_position(client, cells.position_of(score)))
        return shown


def refuse():
    raise SyntaxFault()


def metres_in(text, what):
    return double(text, CommandError(f"ERR need numeric {what}"))


ORDER = arg("order", "oneof", flags=["optional"], args=[
    arg("asc", "pure-token", "ASC"), arg("desc", "pure-token", "DESC")])
COUNT = arg("count-block", "block", flags=["optional"], args=[
    arg("count", "integer", "COUNT"), arg("any", "pure-token", "ANY", flags=["optional"])])
CENTRE = arg("from", "oneof", args=[
    arg("member", "string", "FROMMEMBER"), arg("fromlonlat", "block", "FROMLONLAT", args=POSITION)])
SHAPE = arg("by", "oneof", args=[
    arg("circle", "block", args=[arg("radius", "double", "BYRADIUS"), UNIT]),
    arg("box", "block", args=[arg("width", "double", "BYBOX"), arg("height", "double"), UNIT])])
TOLD = [arg(name.lower(), "pure-token", name, flags=["optional"])
        for name in ("WITHCOORD", "WITHDIST", "WITHHASH")]
PER_CELL = "O(N+log(M)), N the number of places near the area, M that of all"


@geo_command("geosearch", arity=-7, flags="readonly", since="6.2.0", complexity=PER_CELL,
             args=[KEY, CENTRE, SHAPE, ORDER, COUNT, *TOLD],
             summary="Finds the places within a circle or a box.")
def geosearch(client, args):
    search = Search(client.keyspace.collection(args[1], SortedSet), name_in(args))
    search.options(args[2:], shapes=True)
    search.check()
    return search.reply(client)


@geo_command("geosearchstore", arity=-8, flags="write denyoom", keys=(1, 2, 1), since="6.2.0",
             complexity=PER_CELL,
             args=[arg("destination", "key", key_spec=0), arg("source", "key", key_spec=1), CENTRE, SHAPE,
                   ORDER, COUNT, arg("storedist", "pure-token", "STOREDIST", flags=["optional"])],
             summary="Stores the places within a circle or a box under another key.")
def geosearchstore(client, args):
    client.keyspace.need(args[1:3])
    search = Search(client.keyspace.collection(args[2], SortedSet), name_in(args))
    search.target = args[1]
    search.options(args[3:], shapes=True)
    search.check(shapes=True)
    return search.reply(client)


def name_in(args):
    return args[0].decode()


def _radius(client, args, *, around_member, storing):
    search = Search(client.keyspace.collection(args[1], SortedSet), name_in(args))
    if around_member:
        search.centre_on(args[2])
        search.by_shape = True
        if len(search.zset):                # else Redis does not look at the radius
            search.take_circle(args[3:5])
    else:
        search.centre = position_in(args[2:4])
        search.take_circle(args[4:6])
    search.options(args[5 if around_member else 6:], storing=storing)
    search.check()
    return search.reply(client)


CIRCLE = [arg("radius", "double"), UNIT, *TOLD, COUNT, ORDER]
TARGETS = [arg("storekey", "key", "STORE", key_spec=1, flags=["optional"]),
           arg("storedistkey", "key", "STOREDIST", key_spec=2, flags=["optional"])]
for name, arity, centre, since in (
        ("georadius", -6, POSITION, "3.2.0"),
        ("georadiusbymember", -5, [arg("member", "string")], "3.2.0")):
    around_member = name == "georadiusbymember"
    instead = "`GEOSEARCH` with the `BYRADIUS` argument"
    shared = dict(arity=arity, doc_flags=("deprecated",), deprecated_since="6.2.0", complexity=PER_CELL,
                  replaced_by=instead.replace("BYRADIUS", "BYRADIUS` and `FROMMEMBER")
                  if around_member else instead)
    what = "Finds the places within a circle around " + ("another" if around_member else "a position")
    geo_command(name, flags="write denyoom movablekeys", since=since, args=[KEY, *centre, *CIRCLE, *TARGETS],
                summary=f"{what}; can store them.", **shared)(
                    partial(_radius, around_member=around_member, storing=True))
    geo_command(f"{name}_ro", flags="readonly", since="3.2.10", args=[KEY, *centre, *CIRCLE],
                summary=f"{what}.", **shared)(
                    partial(_radius, around_member=around_member, storing=False))
