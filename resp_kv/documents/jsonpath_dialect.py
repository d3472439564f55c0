"""Redis's dialect of JSONPath, for python-jsonpath, which parses it.

The library follows RFC 9535. Redis 8 differs from that in these points:

- A name after a dot may have digits and signs anywhere, as in `$.2024-01`, and a dot may precede a bracket.
- A comparison holds if it does for any match on each side, and `=~` searches a string (patterns/).
- A slice only goes forward, and filters have no functions.

The result is made of the parts in queries.pyx, which evaluates it.
"""

import re
from collections.abc import Iterable, Iterator
from typing import Any

from jsonpath import JSONPathEnvironment, JSONPathError, JSONPathSyntaxError
from jsonpath import token as tokens
from jsonpath.lex import Lexer
from jsonpath.parse import Parser
from jsonpath.segments import JSONPathRecursiveDescentSegment
from jsonpath.selectors import IndexSelector, NameSelector, SliceSelector, WildcardSelector
from jsonpath.stream import TokenStream

from resp_kv.documents import queries
from resp_kv.documents.paths import Steps
from resp_kv.documents.queries import Query, Segment, Selector, Term
from resp_kv.documents.text import printed, scalar
from resp_kv.errors import CommandError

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
    literals = ENVIRONMENT.parser.literals = []
    try:
        path: Any = ENVIRONMENT.compile(prefix + text)
    except JSONPathError as error:
        if error.token is None:
            raise CommandError(TOO_NESTED) from None
        at = len(text) if error.token.index < 0 else max(error.token.index - len(prefix), 0)
        raise _bad_path(at, str(error.message)[:100]) from None
    if not path.singular_query():
        return None, Query(_segments(path.segments), tuple(literals))
    selectors = [segment.selectors[0] for segment in path.segments]
    return tuple(printed(one.name) if isinstance(one, NameSelector) else one.index for one in selectors), None


def _bad_path(position: int, reason: str) -> CommandError:
    return CommandError(f"ERR invalid path at position {position}: {reason}")


def _segments(parsed: Iterable[Any]) -> tuple[Segment, ...]:
    return tuple(Segment(tuple(map(_selector, segment.selectors)),
                         isinstance(segment, JSONPathRecursiveDescentSegment)) for segment in parsed)


def _selector(parsed: object) -> Selector:
    if isinstance(parsed, NameSelector):
        return queries.Name(printed(parsed.name))
    if isinstance(parsed, IndexSelector):
        return queries.Index(parsed.index)
    if isinstance(parsed, SliceSelector):
        return queries.Slice(parsed.slice)
    if isinstance(parsed, WildcardSelector):
        return queries.Children(None)
    assert isinstance(parsed, Selector)
    return parsed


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
    """`literals` collects the canonical texts of those in the path that is being parsed."""

    def __init__(self, *, env: JSONPathEnvironment) -> None:
        super().__init__(env=env)
        self.literals: list[bytes] = []
        self.token_map = {
            **dict.fromkeys((*LITERALS, *STRINGS), self.parse_literal),
            **dict.fromkeys((tokens.TOKEN_ROOT, tokens.TOKEN_SELF), self.parse_subquery),
            tokens.TOKEN_LPAREN: self.parse_grouped_expression,
            tokens.TOKEN_NOT: self.parse_prefix_expression}

    def parse_filter_selector(self, stream: TokenStream, *, keys: bool = False) -> Any:
        stream.next()
        condition: Any = self.parse_filter_expression(stream)
        return queries.Children(condition)

    def parse_prefix_expression(self, stream: TokenStream) -> Any:
        stream.next()
        condition: Any = self.parse_filter_expression(stream, self.PRECEDENCE_PREFIX)
        return queries.Not(condition)

    def parse_infix_expression(self, stream: TokenStream, left: Any) -> Any:
        """A chain of one operator is read in a loop, so its length is not limited by the stack."""
        token, operands = stream.current(), [left]
        if token.kind not in self.BINARY_OPERATORS:
            raise JSONPathSyntaxError(f"unexpected {token.value!r}", token=token)
        while stream.current().kind == token.kind:
            stream.next()
            operands.append(self.parse_filter_expression(stream, self.PRECEDENCES[token.kind] + 1))
        if token.kind == tokens.TOKEN_AND:
            return queries.AllOf(tuple(operands))
        if token.kind == tokens.TOKEN_OR:
            return queries.AnyOf(tuple(operands))
        if len(operands) > 2 or not all(isinstance(operand, Term) for operand in operands):
            return queries.AnyOf(())       # the result of a condition compares with nothing
        if token.kind == tokens.TOKEN_NE:
            return queries.Not(queries.Comparison(left, "==", operands[1]))
        return queries.Comparison(left, token.value, operands[1])

    def parse_literal(self, stream: TokenStream) -> Any:
        token = stream.current()
        if token.kind in STRINGS:
            literal: Any = self.parse_string_literal(stream)
            self.literals.append(printed(literal.value))
        else:
            try:
                self.literals.append(printed(scalar(stream.next().value.encode())))
            except ValueError:
                raise JSONPathSyntaxError("number out of range", token=token) from None
        return queries.Literal(len(self.literals) - 1)

    def parse_subquery(self, stream: TokenStream) -> Any:
        kind = queries.Relative if stream.next().kind == tokens.TOKEN_SELF else queries.Absolute
        return kind(_segments(list(self.parse_query(stream))))

    def parse_slice(self, stream: TokenStream) -> Any:
        selector = super().parse_slice(stream)
        if selector.slice.step is not None and selector.slice.step < 1:
            raise JSONPathSyntaxError("the step of a slice must be positive", token=selector.token)
        return selector

    def parse_singular_query_selector(self, stream: TokenStream) -> Any:
        raise JSONPathSyntaxError("a name in brackets needs quotation marks", token=stream.current())


class RedisEnvironment(JSONPathEnvironment):
    lexer_class, parser_class = RedisLexer, RedisParser
    parser: RedisParser
    min_int_index, max_int_index = -10 ** 100, 10 ** 100


ENVIRONMENT = RedisEnvironment(strict=True)
