// Keys as the page shows them, in a form that can be typed back. resp_kv/cli/key_text.py has the rules.
// Inside the page a key is text, in which a byte that is not UTF-8 is a single surrogate (talk.py).

const ESCAPES = /\\(?:[\\nrt]|x[0-9a-fA-F]{2}|u(?![dD][89a-fA-F])[0-9a-fA-F]{4}|U00(?:0[1-9a-fA-F]|10)[0-9a-fA-F]{4})/g;
const NAMED = { "\\": "\\", n: "\n", r: "\r", t: "\t" };
const INVISIBLE = /[\p{C}\p{Z}]/u;
const SURROGATE_OFFSET = 0xdc00, ESCAPE_LETTERS_MAX = 10;

const hex = (code, digits) => code.toString(16).padStart(digits, "0");

function letterText(letter, isAtEnd) {
  if (letter === " " ? !isAtEnd : !INVISIBLE.test(letter)) return letter;
  const code = letter.codePointAt(0), name = Object.keys(NAMED).find((each) => NAMED[each] === letter);
  if (name) return `\\${name}`;
  if (code < 0x80 || (code >= 0xdc80 && code <= 0xdcff)) return `\\x${hex(code & 0xff, 2)}`;
  return code > 0xffff ? `\\U${hex(code, 8)}` : `\\u${hex(code, 4)}`;
}

export function keyText(key) {
  const letters = [...key];
  const texts = letters.map((letter, number) => letterText(letter, number === 0 || number === letters.length - 1));
  return texts.map((text, number) => text === "\\"
    && texts.slice(number, number + ESCAPE_LETTERS_MAX).join("").search(ESCAPES) === 0 ? "\\\\" : text).join("");
}

export function keyIn(text) {
  return text.replace(ESCAPES, (escape) => {
    const kind = escape[1], code = parseInt(escape.slice(2), 16);
    return NAMED[kind] ?? String.fromCodePoint(kind === "x" && code >= 0x80 ? SURROGATE_OFFSET + code : code);
  });
}
