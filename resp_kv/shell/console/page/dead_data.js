// Each node's estimate of its dead data, and what holds it.

import { askEach, fieldsOf } from "./asking.js";
import { patch } from "./patching.js";
import { at, fill, made, size } from "./showing.js";

const EXPLAINED_BYTES_MIN = 100_000;       // the records of an idle node are not worth a sentence
const COLUMNS = {
  "dead data": ["dead_bytes"],
  "can go now": ["dead_reclaimable_bytes"],
  "tombstones and markers": ["dead_tombstones_bytes"],
  "expired strings": ["dead_expired_strings_bytes"],
  "collections": ["dead_collections_bytes"],
  "hints": ["dead_hints_bytes"],
  "old files": ["dead_checkpoint_bytes", "dead_backup_bytes", "dead_snapshot_bytes", "dead_kept_log_bytes"],
};

export async function lookAtDeadData() {
  const [answers, missing] = await askEach(["INFO", "engine"]);
  const rows = [], notes = missing ? [made("p", missing)] : [];
  for (const { node, value } of answers) {
    const info = fieldsOf(value);
    if (info.dead_held_by && info.dead_bytes >= EXPLAINED_BYTES_MIN) notes.push(made("p", `${node}: ${info.dead_held_by}`));
    if (+info.dead_estimated_ms) {
      rows.push([node, ...Object.values(COLUMNS).map((names) => size(names.reduce((sum, name) => sum + +info[name], 0)))]);
    } else {
      notes.push(made("p", `${node} has no estimate yet.`));
    }
  }
  fill(at("dead-data"), ["node", ...Object.keys(COLUMNS)], rows, "There is no estimate.");
  patch(at("dead-holders"), notes);
}
