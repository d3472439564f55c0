// The newest slow commands of all nodes, and what they waited for.

import { askAll } from "./asking.js";
import { at, duration, fill, write } from "./showing.js";

const ENTRIES = "1024";
const ROWS_OF_CAUSE = 5, ROWS_MAX = 30, LONGEST_ROWS = 3, LETTERS_MAX = 120;

// An older release has only SLOWLOG GET, and tells no causes.
function entriesOf({ node, answers: [explained, plain] }) {
  const entries = explained.value ?? (plain.value ?? []).map(([id, time, usec, command, client]) =>
    ({ id, time, usec, command, client, parts: [] }));
  return entries.map((entry) => ({ ...entry, at: node }));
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

function rowOf({ time, usec, command, key, level, parts, at: node, client }) {
  const waits = parts.map(([phrase, spent]) => parts.length > 1 ? `${phrase} (${duration(spent)})` : phrase);
  return [new Date(time * 1000).toLocaleTimeString(), duration(usec), waits.join("\n") || "-",
    command.join(" ").slice(0, LETTERS_MAX), key, level, node, client];
}

export async function lookAtSlowCommands() {
  const all = await askAll([["SLOWLOG", "EXPLAIN", ENTRIES], ["SLOWLOG", "GET", `${ROWS_OF_CAUSE}`]]);
  const errorOf = ({ failure, answers }) => failure ?? (answers[0].error && answers[1].error);
  const read = all.filter((told) => !errorOf(told));
  const missing = all.filter(errorOf).map((told) => `Not shown for ${told.node}: ${errorOf(told)}.`).join(" ");
  fill(at("slow"), ["when", "took", "waited for", "command", "key", "level", "node", "client"],
    chosen(read.flatMap(entriesOf)).map(rowOf), read.length ? "None." : missing);
  write(at("slow-missing"), read.length ? missing : "");
}
