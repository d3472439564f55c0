// The newest slow commands of all nodes, and what they waited for. Those of our own tools are left out.

import { askAll, sentence } from "./asking.js";
import { keyText } from "./key_text.js";
import { at, counted, duration, fill, moment, write } from "./showing.js";

const TOOL_NAME = "resp-kv-tool";          // as in config/addresses.py
const ENTRIES = "1024";
const ROWS_OF_CAUSE = 5, ROWS_MAX = 30, LONGEST_ROWS = 3, LETTERS_MAX = 120;

function entriesOf({ node, answers: [explained] }) {
  return explained.value.filter(({ name }) => name !== TOOL_NAME).map((entry) => ({ ...entry, at: node }));
}

// A frequent cause, such as a distant replica, must not crowd out the others. Nor must those that waited
// crowd out the commands that ran longest.
function chosen(entries) {
  const counts = new Map(), newestFirst = (a, b) => b.time - a.time || b.usec - a.usec;
  const longest = entries.filter(({ cause }) => cause === "execution").sort((a, b) => b.usec - a.usec)
    .slice(0, LONGEST_ROWS);
  const newest = entries.sort(newestFirst).filter((entry) => {
    const kind = `${entry.at} ${entry["waited-for"]} ${`${entry.usec}`.length}`;
    counts.set(kind, (counts.get(kind) ?? 0) + 1);
    return counts.get(kind) <= ROWS_OF_CAUSE;
  });
  return [...new Set([...longest, ...newest])].slice(0, ROWS_MAX).sort(newestFirst);
}

function shortened(text) {
  const letters = [...text];
  return letters.length > LETTERS_MAX ? `${letters.slice(0, LETTERS_MAX).join("")} ...` : text;
}

function rowOf({ time, usec, command, key, level, parts, at: node, client }) {
  const waits = parts.map(([phrase, spent]) => parts.length > 1 ? `${phrase} (${duration(spent)})` : phrase);
  return [moment(new Date(time * 1000)), duration(usec), waits.join("\n") || "-",
    shortened(command.map(keyText).join(" ")), key && keyText(key), level, node, client];
}

export async function lookAtSlowCommands() {
  const all = await askAll([["SLOWLOG", "EXPLAIN", ENTRIES]]);
  const errorOf = ({ failure, answers }) => failure ?? answers[0].error;
  const read = all.filter((told) => !errorOf(told));
  const missing = all.filter(errorOf).map((told) => sentence(`Not shown for ${told.node}: ${errorOf(told)}`)).join(" ");
  const entries = read.flatMap(entriesOf), shown = chosen(entries);
  const cut = shown.length < entries.length ? `These are ${shown.length} of ${counted(entries.length, "slow command")}: `
    + "the newest of each cause, and the longest. SLOWLOG EXPLAIN lists all. " : "";
  fill(at("slow"), ["when", "took", "waited for", "command", "key", "level", "node", "client"],
    shown.map(rowOf), read.length ? "None." : missing);
  write(at("slow-missing"), read.length ? cut + missing : "");
}
