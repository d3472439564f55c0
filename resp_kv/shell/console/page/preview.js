// The start of a value of any type. It is read with ordinary commands, so it follows the user's ACL rules.
// What is drawn is bounded, since laying out megabytes of text would freeze the tab.

import { askShortened } from "./asking.js";
import { fill, made, size, whole } from "./showing.js";

const TEXT_LETTERS = 2000, CELL_LETTERS = 200, ITEMS = 20;
const SCAN_STEPS_MAX = 20;

// A string is text, or { start, bytes } if the node has shortened it. A single surrogate stands for one byte.
function shortened(string, count) {
  const letters = [...`${string.start ?? string}`];
  return {
    start: letters.slice(0, count).join(""),
    isWhole: letters.length <= count && !string.bytes,
    bytes: string.bytes ?? new TextEncoder().encode(`${string}`.replace(/\p{Cs}/gu, "?")).length,
  };
}

export function textPreview(string) {
  const { start, isWhole, bytes } = shortened(string, TEXT_LETTERS);
  if (!bytes) return [made("p", "The value is an empty string.", "remark")];
  return isWhole ? [made("pre", start)] : [made("pre", `${start}…`), made("p", `The start of ${size(bytes)}.`)];
}

function cell(string) {
  const { start, isWhole, bytes } = shortened(string, CELL_LETTERS);
  return isWhole ? start : `${start}… (${size(bytes)})`;
}

const groupsOf = (width, words) =>
  Array.from({ length: words.length / width }, (_, number) => words.slice(width * number, width * (number + 1)));

// A step of a scan may return few items, or none.
async function scanned(read, command, width) {
  const rows = [];
  let cursor = "0";
  for (let step = 0; step < SCAN_STEPS_MAX && rows.length < ITEMS; step++) {
    const [next, words] = await read(command, cursor, "COUNT", ITEMS);
    rows.push(...groupsOf(width, words.slice(0, width * ITEMS)));
    if (next === "0") break;
    cursor = next;
  }
  return rows.slice(0, ITEMS).map((row) => row.map(cell));
}

function entryRow([id, words]) {
  const lines = groupsOf(2, words.slice(0, 2 * ITEMS)).map((pair) => pair.map(cell).join(": "));
  const left = words.length / 2 - lines.length;
  return [id, [...lines, ...(left ? [`… and ${whole(left)} more`] : [])].join("\n")];
}

// `read(command, ...words)` runs a command on the key.
const COLLECTIONS = {
  hash: { noun: "Fields", length: "HLEN", columns: ["field", "value"], rows: (read) => scanned(read, "HSCAN", 2) },
  set: { noun: "Members", length: "SCARD", columns: ["member"], rows: (read) => scanned(read, "SSCAN", 1) },
  zset: { noun: "Members", length: "ZCARD", columns: ["member", "score"],
    rows: async (read) => (await read("ZRANGE", 0, ITEMS - 1, "WITHSCORES")).map((pair) => pair.map(cell)) },
  list: { noun: "Elements", length: "LLEN", columns: ["index", "element"],
    rows: async (read) => (await read("LRANGE", 0, ITEMS - 1)).map((element, index) => [`${index}`, cell(element)]) },
  stream: { noun: "Entries", length: "XLEN", columns: ["ID", "fields"],
    rows: async (read) => (await read("XRANGE", "-", "+", "COUNT", ITEMS)).map(entryRow) },
};

async function collectionPreview(read, { noun, length, columns, rows }) {
  const [count, first] = await Promise.all([read(length), rows(read)]);
  const table = made("table");
  fill(table, columns, first, "");
  return [made("p", `${noun}: ${first.length < count ? `the first ${first.length} of ` : ""}${whole(count)}.`), table];
}

// The elements that show the start of a key whose TYPE is `kind`, or the error that reading it gets.
export async function previewOf(key, database, kind) {
  const read = async (command, ...words) => {
    const [answer] = await askShortened(database, [[command, key, ...words]]);
    if (answer.error) throw new Error(answer.error);
    return answer.value;
  };
  try {
    if (kind in COLLECTIONS) return await collectionPreview(read, COLLECTIONS[kind]);
    const value = await read(kind === "ReJSON-RL" ? "JSON.GET" : "GET");
    return value === null ? [made("p", "The key has just gone.", "remark")] : textPreview(value);
  } catch (error) {
    return [made("p", error.message, "bad")];
  }
}
