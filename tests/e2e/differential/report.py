"""A difference as text: the commands that lead to it, the replies or events, and how to repeat it."""

from tests.e2e.differential.episodes import (
    GO_COLD,
    SCRIPT_OF_MANY,
    Blocking,
    commands_in,
    is_of_many,
)
from tests.e2e.differential.other_commands import Fetched

INLINE_BYTES_MAX, SHOWN_BYTES_MAX, SHOWN_WORDS_MAX = 33, 80, 24
BEFORE_DIFFERENCE, SHOWN_LETTERS_MAX = 100, 250            # of a reply


def report(episode, difference, reference):
    listing = Listing(difference.steps)
    shown = repr if difference.words else listing.events_text
    expected, found = shown(difference.expected), shown(difference.found)
    first = next((at for at, pair in enumerate(zip(expected, found)) if pair[0] != pair[1]), 0)
    start = max(0, first - BEFORE_DIFFERENCE)
    return "\n".join([
        f"{difference.server} and {reference} differ ({episode.setting}, RESP{episode.protocol}). "
        + how_to_repeat(episode),
        *listing.lines,
        f"The replies to {listing.command_text(difference.words)}" if difference.words
        else "The events of the last step",
        *[f"    {server}: {'...' * bool(start)}{text[start:start + SHOWN_LETTERS_MAX]}"
          for server, text in [(reference, expected), (difference.server, found)]]])


def how_to_repeat(episode):
    return f"To repeat it: make differential SEED={episode.seed} EPISODE={episode.number}"


class Listing:
    """Commands as redis-cli reads them. `+` marks one that is sent together with the one before it. Long
    words are named $1, $2 and so on, and stand at the end."""

    def __init__(self, steps):
        self.long_words, self.lines = {}, []
        for step in steps:
            if step is GO_COLD:
                self.lines.append("    (everything goes to disk)")
            for at, words in enumerate(step):
                client = "(a second client) " * (type(words) is Blocking)
                self.lines.append(("  + " if at else "    ") + client + self.command_text(words))
        for word, name in self.long_words.items():
            rest = "..." * (len(word) > SHOWN_BYTES_MAX)
            self.lines.append(f"    {name} = {quoted(word[:SHOWN_BYTES_MAX])}{rest} ({len(word)} bytes)")

    def command_text(self, words):
        if is_of_many(words):
            inside = "; ".join(map(self.command_text, commands_in(words)))
            protocol = "" if words[1] == SCRIPT_OF_MANY else " in RESP3"
            return f"(one script{protocol} with {int(words[2])} declared keys) {inside}"
        rest = f" ... ({len(words)} words)" if len(words) > SHOWN_WORDS_MAX else ""
        return " ".join(map(self.word_text, words[:SHOWN_WORDS_MAX])) + rest

    def events_text(self, events):
        return ", ".join(f"{event.channel.decode()}@{event.database} {event.name.decode()} "
                         + self.word_text(event.key) for event in events) or "none"

    def word_text(self, word):
        if type(word) is Fetched:
            return f"$({self.command_text(word.command)})"
        if len(word) > INLINE_BYTES_MAX:
            return self.long_words.setdefault(word, f"${len(self.long_words) + 1}")
        return quoted(word)


def quoted(word):
    text = "".join(chr(byte) if 32 <= byte < 127 and byte not in b'"\\' else f"\\x{byte:02x}"
                   for byte in word)
    return text if text and not set(text) & set(" '\\") else f'"{text}"'
