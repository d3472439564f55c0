// Each node's estimate of its dead data, and what holds it.

import { askAll, fieldsOf } from "./asking.js";
import { at, fill, made, size } from "./showing.js";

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
  const rows = [], notes = [];
  for (const { node, answers, failure } of await askAll([["INFO", "engine"]])) {
    if (failure) continue;
    const info = fieldsOf(answers[0].value ?? "");
    const note = answers[0].error ?? info.dead_held_by;
    if (note) notes.push(made("p", `${node}: ${note}`));
    if (+info.dead_estimated_ms) {
      rows.push([node, ...Object.values(COLUMNS).map((names) => size(names.reduce((sum, name) => sum + +info[name], 0)))]);
    }
  }
  fill(at("dead-data"), ["node", ...Object.keys(COLUMNS)], rows, "There is no estimate.");
  at("dead-holders").replaceChildren(...notes);
}
