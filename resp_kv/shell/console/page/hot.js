// The hottest keys and partitions of all nodes. The nodes count only while the page keeps asking.

import { ask } from "./asking.js";
import { keyCell } from "./key.js";
import { at, figure, fill, size, write } from "./showing.js";

const ROWS = 10;
const LOAD_COLUMNS = ["share", "calls/s", "of a core", "network/s", "nodes"];

const percent = (share) => `${(100 * share).toFixed(1)} %`;

const loadOf = (row) => [percent(row.share), figure(row["calls-per-second"]),
  percent(row["cpu-us-per-second"] / 1e6), size(row["net-bytes-per-second"]), row.nodes.join(", ")];

export async function lookAtHotKeys() {
  const [{ value, error }] = await ask([["HOTKEYS", "TOP", "BY", at("hot-ranking").value, "COUNT", ROWS]]);
  const { keys = [], partitions = [], missing = [] } = value ?? {};
  fill(at("hot-keys"), ["key", "database", "partition", ...LOAD_COLUMNS],
    keys.map((row) => [keyCell(row.key, row.database), row.database, row.partition, ...loadOf(row)]),
    error ?? (partitions.length ? "This user may read none of the hottest keys." : "No key was used in the last seconds."));
  fill(at("hot-partitions"), ["partition", "database", ...LOAD_COLUMNS],
    partitions.map((row) => [row.partition, row.database, ...loadOf(row)]), "");
  write(at("hot-missing"), missing.length
    ? `The clients of ${missing.join(", ")} are not counted: no answer.` : "");
}
