"""SORT: the elements of a list, set or sorted set in the order of their values, or of values elsewhere.

A pattern such as "weight_*" names a key for each element; "user_*->age" a field of the hash there; "#" is the
element itself. Elements of equal weight stand in the order of their bytes, which is also that of ALPHA, as in
a Redis that runs with LC_COLLATE=C.
"""

from collections import Counter

from cluster.collections.list import List
from cluster.errors import WrongType
from cluster.placement.databases import is_whole
from cluster.placement.keys import KEY_BYTES_MAX, slot_of
from cluster.storage.named_handle import field_of
from resp_kv.commands import elements, parsing
from resp_kv.commands.permission import reads_all_keys
from resp_kv.commands.reply_limit import ReplyBudget
from resp_kv.commands.table import KEY, arg, family, row_of
from resp_kv.commands.whole_values import whole_value
from resp_kv.errors import CommandError, SyntaxFault
from resp_kv.messages.misses import lookups_of
from resp_kv.resp.doubles import bound

NOT_ON_A_CLUSTER = ("ERR {} option of SORT denied in Cluster mode when keys formed by the pattern may be in "
                    "different slots.")
NOT_ALLOWED = "ERR {} option of SORT denied due to insufficient ACL permissions."
NO_NUMBER = "ERR One or more scores can't be converted into double"


class SortOptions:
    """`by` None: the elements themselves; without a star they stay in their own order."""

    def __init__(self, client, args, *, storing):
        self.args, self.descending, self.alphabetic = args, False, False
        self.start, self.count, self.by, self.get, self.target = 0, -1, None, [], None
        words = iter(args[2:])
        for word in words:
            token = word.upper()
            if token in (b"ASC", b"DESC"):
                self.descending = token == b"DESC"
            elif token == b"ALPHA":
                self.alphabetic = True
            else:
                self.take(client, token, words, storing)

    def take(self, client, token, words, storing):
        value = next(words, None)
        if value is None:
            raise SyntaxFault()
        if token == b"LIMIT":
            count = next(words, None)
            if count is None:
                raise SyntaxFault()
            self.start, self.count = parsing.integer(value), parsing.integer(count)
        elif token == b"BY":
            self.by = value
            if b"*" in value:
                check_elsewhere(client, "BY", value, self.args)
        elif token == b"GET":
            check_elsewhere(client, "GET", value, self.args)
            self.get.append(value)
        elif token == b"STORE" and storing:
            self.target = value
        else:
            raise SyntaxFault()

    @property
    def in_order_already(self):
        return self.by is not None and b"*" not in self.by

    def chosen(self, sorted_elements):
        """Those within LIMIT."""
        start = max(self.start, 0)
        return sorted_elements[start:] if self.count < 0 else sorted_elements[start:start + self.count]


def check_elsewhere(client, option, pattern, args):
    """Raises CommandError where keys must not be looked at that the command does not name: they may lie
    anywhere, unless their database is whole, the pattern has the key's hash tag, or the run is recorded."""
    if b"*" in pattern and client.node.cluster_enabled and not is_whole(client.keyspace.database):
        if not (stays_in_slot(pattern, slot_of(args[1])) or getattr(client, "sees_all_slots", False)):
            raise CommandError(NOT_ON_A_CLUSTER.format(option))
    if not reads_all_keys(client, row_of(args), args):
        raise CommandError(NOT_ALLOWED.format(option))


def reads_other_keys(args):
    """Return whether a SORT may have an option BY or GET."""
    return any(word.upper() in (b"BY", b"GET") for word in args[2:])


def stays_in_slot(pattern, slot):
    """Return whether a pattern has a hash tag of that slot before its star."""
    before = pattern.partition(b"*")[0]
    tag, closing, _ = before.partition(b"{")[2].partition(b"}")
    return bool(tag and closing) and slot_of(before) == slot


def elements_of(client, key, options):
    """Return the elements in the wanted order, as far as LIMIT chooses them."""
    value = whole_value(client, key)
    if value is None:
        value = List()
    if isinstance(value, bytes) or value.name not in ("list", "set", "zset"):
        raise WrongType
    if value.name == "set":
        if options.in_order_already:
            if options.target is None and client.source != "lua":
                return options.chosen(value.members())
            options.by, options.alphabetic = None, True        # the same order on every node
        return options.chosen(in_order(client, options, value.members()))
    if not options.in_order_already:
        return options.chosen(in_order(client, options, slice_of(value, 0, len(value))))
    ranks = options.chosen(range(len(value)))
    if options.descending:
        return slice_of(value, len(value) - ranks.stop, len(ranks))[::-1]
    return slice_of(value, ranks.start, len(ranks))


def slice_of(value, start, count):
    """Return `count` elements of a list or a sorted set from a rank on."""
    if value.name == "zset":
        return [member for member, _ in value.slice(start, count)]
    return value.slice(start, start + count)


class Pattern:
    def __init__(self, text):
        self.text = text
        self.before, self.star, rest = text.partition(b"*")
        self.after, _, self.field = rest.partition(b"->")
        if not self.field:
            self.after = rest

    def key(self, element):
        return self.before + element + self.after

    def looked_up(self, client, found, budget):
        """What belongs to each element, None for what there is not. Each value that is read is charged to
        `budget`."""
        if self.text == b"#":
            return found
        if not self.star:
            return [None] * len(found)
        distinct = [element for element in dict.fromkeys(found) if len(self.key(element)) <= KEY_BYTES_MAX]
        client.keyspace.need(map(self.key, distinct))
        values = {element: budget.charge(self.value(client, self.key(element))) for element in distinct}
        return [values.get(element) for element in found]

    def value(self, client, key):
        if self.field:
            return field_of(client.keyspace, key, self.field)
        record = client.keyspace.record(key)
        return record.value if record is not None and record.type == "string" else None


def number(text):
    """A weight; what there is not counts as 0."""
    try:
        weight, excluded = (0.0, False) if text is None else bound(text)
    except ValueError:
        excluded = True
    if excluded:
        raise CommandError(NO_NUMBER)
    return weight


def in_order(client, options, found):
    weights = found if options.by is None else Pattern(options.by).looked_up(
        client, found, ReplyBudget(client))
    ranked: list
    if options.alphabetic:
        ranked = [(weight is not None, weight or b"", element)
                  for weight, element in zip(weights, found, strict=True)]
    else:
        ranked = [(number(weight), element) for weight, element in zip(weights, found, strict=True)]
    return [row[-1] for row in sorted(ranked, reverse=options.descending)]


def _sort(client, args, *, storing):
    options = SortOptions(client, args, storing=storing)
    if options.target is not None:
        client.keyspace.need([options.target])
    found = elements_of(client, args[1], options)
    if options.get:
        ReplyBudget(client).charge(None, len(found) * len(options.get))
        budget, of_pattern = ReplyBudget(client), {}
        for text, times in Counter(options.get).items():
            column = Pattern(text).looked_up(client, found, ReplyBudget(client))
            of_pattern[text] = budget.charge(column, times)
        columns = [of_pattern[text] for text in options.get]
        found = [value for row in zip(*columns, strict=True) for value in row]
    if options.target is None:
        return found
    made = List()
    made.push([value or b"" for value in found], False, client.keyspace.stamp)
    elements.replace(client, options.target, made)
    return len(found)


@lookups_of("sort", "sort_ro")
def lookups(client, args):
    """Redis looks up a weight for every element, and the GET patterns for each one that LIMIT chooses."""
    storing = args[0].lower() == b"sort"
    options = SortOptions(client, args, storing=storing)
    yield args[1]
    if options.by is not None and not options.in_order_already:
        unsorted = SortOptions(client, [*args[:2], b"BY", b"nosort"], storing=storing)
        yield from keys_formed(client, [options.by], elements_of(client, args[1], unsorted))
    if patterns := [text for text in options.get if b"*" in text]:
        yield from keys_formed(client, patterns, elements_of(client, args[1], options))


def keys_formed(client, texts, found):
    ReplyBudget(client).charge(None, len(found) * len(texts))
    patterns = list(map(Pattern, texts))
    keys = [pattern.key(element) for element in found for pattern in patterns]
    client.keyspace.need([key for key in keys if len(key) <= KEY_BYTES_MAX])
    return keys


PATTERN = arg("by-pattern", "pattern", "BY", key_spec=1, flags=["optional"])
GET = arg("get-pattern", "pattern", "GET", key_spec=1, flags=["optional", "multiple", "multiple_token"])
LIMIT = arg("limit", "block", "LIMIT", flags=["optional"], args=[
    arg("offset", "integer"), arg("count", "integer")])
ORDER = arg("order", "oneof", flags=["optional"], args=[
    arg("asc", "pure-token", "ASC"), arg("desc", "pure-token", "DESC")])
ALPHA = arg("sorting", "pure-token", "ALPHA", flags=["optional"])
STORE = arg("destination", "key", "STORE", key_spec=2, flags=["optional"])
SORTING = dict(complexity="O(N*log(N)), N the number of elements", arity=-2)
CATEGORIES = ("@set", "@sortedset", "@list", "@slow", "@dangerous")
sort_command = family("generic", "@keyspace", since="1.0.0")


@sort_command("sort", flags="write denyoom movablekeys", args=[KEY, PATTERN, LIMIT, GET, ORDER, ALPHA, STORE],
              acl_categories=("@write", *CATEGORIES), **SORTING,
              summary="Gives the elements of a list, set or sorted set in order, or stores them as a list.")
def sort(client, args):
    return _sort(client, args, storing=True)


@sort_command("sort_ro", flags="readonly movablekeys", since="7.0.0",
              args=[KEY, PATTERN, LIMIT, GET, ORDER, ALPHA], acl_categories=("@read", *CATEGORIES), **SORTING,
              summary="Gives the elements of a list, set or sorted set in order.")
def sort_ro(client, args):
    return _sort(client, args, storing=False)
