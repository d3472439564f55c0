"""Redis's dialect of JSONPath, for python-jsonpath, which parses it and applies the selectors.

The library follows RFC 9535. Redis 8 differs from that in these points:

- A name after a dot may have digits and signs anywhere, as in `$.2024-01`, and a dot may precede a bracket.
- A comparison holds if it does for any match on each side, and `=~` searches a string (comparisons.py).
- A slice only goes forward, and filters have no functions.

The library walks over Values, which are ranges of the document's text. So a match knows where it is, nothing
is parsed that no filter compares, and each visit is charged to the command's Budget.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from typing import Any

from jsonpath import JSONPathEnvironment, JSONPathError, JSONPathSyntaxError
from jsonpath import token as tokens
from jsonpath.filter import BaseExpression
from jsonpath.lex import Lexer
from jsonpath.parse import Parser
from jsonpath.selectors import NameSelector
from jsonpath.stream import TokenStream

from resp_kv.documents.comparisons import holds
from resp_kv.documents.paths import Query, Steps
from resp_kv.documents.text import printed, scalar
from resp_kv.documents.values import DEPTH_MAX, Value, root_of
from resp_kv.errors import CommandError

MATCH_BYTES = 200                # that a command takes for each match
SELECTOR_STEPS = 2               # that the library takes to apply a selector to one value
LEVELS_PER_STEP = 16             # a descent passes each value up through a generator for each level
TERM_STEPS = 4                   # that the library takes to evaluate one side of a comparison
TOO_NESTED = "ERR the path has too many parts"
NAME = r"[-\w`~+#%$^/:\x80-\U0010ffff]+"
INTEGER = r"-?(?:0|[1-9][0-9]{0,99})"
# The first that matches counts.
TOKENS = (
    (tokens.TOKEN_NAME, rf"(?<=\.){NAME}"), (tokens.TOKEN_WHITESPACE, r"\s+"),
    (tokens.TOKEN_DDOT, r"\.\."), (tokens.TOKEN_LBRACKET, r"\.?\["), (tokens.TOKEN_DOT, r"\."),
    (tokens.TOKEN_RBRACKET, r"\]"), (tokens.TOKEN_LPAREN, r"\("), (tokens.TOKEN_RPAREN, r"\)"),
    (tokens.TOKEN_DOUBLE_QUOTE_STRING, r'"(?:[^"\\]|\\.)*+"'),
    (tokens.TOKEN_SINGLE_QUOTE_STRING, r"'(?:[^'\\]|\\.)*+'"),
    (tokens.TOKEN_FLOAT, rf"{INTEGER}(?:\.[0-9]+(?:[eE][-+]?[0-9]+)?|[eE][-+]?[0-9]+)"),
    (tokens.TOKEN_INT, INTEGER),
    (tokens.TOKEN_ROOT, r"\$"), (tokens.TOKEN_SELF, "@"), (tokens.TOKEN_WILD, r"\*"),
    (tokens.TOKEN_FILTER, r"\?"), (tokens.TOKEN_COMMA, ","), (tokens.TOKEN_COLON, ":"),
    (tokens.TOKEN_AND, "&&"), (tokens.TOKEN_OR, r"\|\|"), (tokens.TOKEN_RE, "=~"),
    (tokens.TOKEN_EQ, "=="), (tokens.TOKEN_NE, "!="), (tokens.TOKEN_NOT, "!"),
    (tokens.TOKEN_LE, "<="), (tokens.TOKEN_GE, ">="), (tokens.TOKEN_LT, "<"), (tokens.TOKEN_GT, ">"),
    (tokens.TOKEN_TRUE, r"true\b"), (tokens.TOKEN_FALSE, r"false\b"), (tokens.TOKEN_NULL, r"null\b"),
    (tokens.TOKEN_NAME, NAME), (tokens.TOKEN_ERROR, "."))
STRINGS = tokens.TOKEN_DOUBLE_QUOTE_STRING, tokens.TOKEN_SINGLE_QUOTE_STRING
LITERALS = tokens.TOKEN_FLOAT, tokens.TOKEN_INT, tokens.TOKEN_TRUE, tokens.TOKEN_FALSE, tokens.TOKEN_NULL
ESCAPED_CONTROLS = {code: f"\\u{code:04x}" for code in range(32)}


def compiled(prefix: str, word: bytes) -> tuple[Steps | None, Query | None]:
    """Return either the steps of a static path, or a query. `prefix` makes a JSONPath of the `word`."""
    try:
        text = word.decode()
    except UnicodeDecodeError as error:
        raise _bad_path(error.start, "invalid UTF-8") from None
    try:
        path: Any = ENVIRONMENT.compile(prefix + text)
    except JSONPathError as error:
        if error.token is None:
            raise CommandError(TOO_NESTED) from None
        at = len(text) if error.token.index < 0 else max(error.token.index - len(prefix), 0)
        raise _bad_path(at, str(error.message)[:100]) from None
    if not path.singular_query():
        return None, partial(_find, path.segments)
    selectors = [segment.selectors[0] for segment in path.segments]
    return tuple(printed(one.name) if isinstance(one, NameSelector) else one.index for one in selectors), None


def _bad_path(position: int, reason: str) -> CommandError:
    return CommandError(f"ERR invalid path at position {position}: {reason}")


def _find(segments: Sequence[Any], root: Value) -> list[Value]:
    try:
        return Search(root).matches(segments, root)
    except RecursionError:
        raise CommandError(TOO_NESTED) from None


# -- evaluating --------------------------------------------------------------------------------------

class Search:
    """One evaluation of a path. `constants` has the matches of those terms that do not depend on `@`."""

    def __init__(self, root: Value) -> None:
        self.root, self.budget = root, root.budget
        self.constants: dict[Term, list[Value]] = {}

    def matches(self, segments: Sequence[Any], start: Value) -> list[Value]:
        if len(segments) > DEPTH_MAX:      # nothing lies so deep, and each segment would nest a generator
            return []
        nodes: Iterable[Node] = [Node(self, start)]
        for segment in segments:
            self.budget.spend(1)
            nodes = segment.resolve(nodes)
        found = []
        for node in nodes:
            found.append(node.value)
            self.budget.check_memory(len(found) * MATCH_BYTES)
        return found


class Node:
    """Stands for the library's JSONPathMatch, which would keep every visited value with a path as text."""

    __slots__ = ("root", "value")

    def __init__(self, search: Search, value: Value) -> None:
        self.root, self.value = search, value      # the library hands `root` on to the terms of a filter

    @property
    def obj(self) -> Value:
        """Each selector looks at this, whether it then matches or not."""
        self.root.budget.spend(SELECTOR_STEPS + self.value.depth // LEVELS_PER_STEP)
        return self.value

    def new_child(self, value: Value, key: object) -> "Node":
        return Node(self.root, value)

    def add_child(self, child: "Node") -> None:
        pass

    def filter_context(self) -> None:
        return None


class Term(BaseExpression):
    """One side of a comparison. It evaluates to a list of Values, which is true unless it is empty."""

    def __init__(self, segments: Iterable[Any] = (), *, literal: bytes | None = None,
                 is_relative: bool = False) -> None:
        self.segments, self.literal, self.is_relative = tuple(segments), literal, is_relative
        super().__init__()
        self.volatile = True               # keeps it out of the library's own cache

    def evaluate(self, context: Any) -> list[Value]:
        search: Search = context.root
        search.budget.spend(TERM_STEPS)
        if self.is_relative:
            return search.matches(self.segments, context.current)
        if self not in search.constants:
            start = search.root if self.literal is None else root_of(self.literal, search.budget)
            search.constants[self] = search.matches(self.segments, start)
            search.budget.check_memory(MATCH_BYTES * sum(map(len, search.constants.values())))
        return search.constants[self]

    async def evaluate_async(self, context: Any) -> list[Value]:
        return self.evaluate(context)

    def children(self) -> list[BaseExpression]:
        return []

    def set_children(self, children: list[BaseExpression]) -> None:
        pass


# -- parsing -----------------------------------------------------------------------------------------

class RedisLexer(Lexer):
    def compile_strict_rules(self) -> re.Pattern[str]:
        return re.compile("|".join([f"({pattern})" for _, pattern in TOKENS]), re.DOTALL)

    def tokenize(self, path: str) -> Iterator[tokens.Token]:
        for found in self.rules.finditer(path):
            kind, text = TOKENS[(found.lastindex or 0) - 1][0], found[0]
            if kind in STRINGS:            # Redis takes control characters as they are
                text = text[1:-1].translate(ESCAPED_CONTROLS)
            token = tokens.Token(kind, text, found.start(), path)
            if kind == tokens.TOKEN_ERROR:
                raise JSONPathSyntaxError(f"unexpected {text!r}", token=token)
            if kind != tokens.TOKEN_WHITESPACE:
                yield token


class RedisParser(Parser):
    def __init__(self, *, env: JSONPathEnvironment) -> None:
        super().__init__(env=env)
        self.token_map = {
            **dict.fromkeys((*LITERALS, *STRINGS), self.parse_literal),
            **dict.fromkeys((tokens.TOKEN_ROOT, tokens.TOKEN_SELF), self.parse_subquery),
            tokens.TOKEN_LPAREN: self.parse_grouped_expression,
            tokens.TOKEN_NOT: self.parse_prefix_expression}

    def parse_literal(self, stream: TokenStream) -> Term:
        token = stream.current()
        if token.kind in STRINGS:
            literal: Any = self.parse_string_literal(stream)
            return Term(literal=printed(literal.value))
        try:
            return Term(literal=printed(scalar(stream.next().value.encode())))
        except ValueError:
            raise JSONPathSyntaxError("number out of range", token=token) from None

    def parse_subquery(self, stream: TokenStream) -> Term:
        is_relative = stream.next().kind == tokens.TOKEN_SELF
        return Term(self.parse_query(stream), is_relative=is_relative)

    def parse_slice(self, stream: TokenStream) -> Any:
        selector = super().parse_slice(stream)
        if selector.slice.step is not None and selector.slice.step < 1:
            raise JSONPathSyntaxError("the step of a slice must be positive", token=selector.token)
        return selector

    def parse_singular_query_selector(self, stream: TokenStream) -> Any:
        raise JSONPathSyntaxError("a name in brackets needs quotation marks", token=stream.current())


class RedisEnvironment(JSONPathEnvironment):
    lexer_class, parser_class = RedisLexer, RedisParser
    max_recursion_depth = DEPTH_MAX + 1
    min_int_index, max_int_index = -10 ** 100, 10 ** 100

    def getitem(self, obj: Any, key: Any) -> Any:
        if isinstance(key, slice):
            return obj.elements(key)
        if (child := obj.child(printed(key) if isinstance(key, str) else key)) is None:
            raise KeyError(key) if isinstance(key, str) else IndexError(key)
        return child

    def compare(self, left: object, operator: str, right: object) -> bool:
        if operator in ("&&", "||"):
            return super().compare(left, operator, right)
        return isinstance(left, list) and isinstance(right, list) and holds(left, operator, right)


ENVIRONMENT = RedisEnvironment(strict=True, filter_caching=False, well_typed=False)
