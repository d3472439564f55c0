// How full each node's bound is, and how its cache does. The section is hidden while no node evicts.

import { askEach, fieldsOf } from "./asking.js";
import { patch } from "./patching.js";
import { at, fill, made, size, whole, write } from "./showing.js";

const COLUMNS = ["node", "databases", "policy", "bound", "used", "cached", "hit ratio", "evictions a second"];
const lastLooks = new Map();

// Returns the hit ratio and the rate of evictions since the node's last look, as texts.
function ratesOf(node, info) {
  const now = { ms: performance.now(), hits: +info.eviction_hits, misses: +info.eviction_misses, evicted: +info.evicted_keys };
  const last = lastLooks.get(node);
  lastLooks.set(node, now);
  if (!last || Object.keys(now).some((name) => now[name] < last[name])) return ["-", "-"];
  const hits = now.hits - last.hits, reads = hits + now.misses - last.misses;
  const ratio = Number.isNaN(reads) ? "not reported" : reads ? `${(100 * hits / reads).toFixed(1)} %` : "no reads";
  return [ratio, whole(1000 * (now.evicted - last.evicted) / (now.ms - last.ms))];
}

export async function lookAtEviction() {
  const rows = [], warnings = [];
  const [answers, missing] = await askEach(["INFO", "stats", "resp_kv"]);
  for (const { node, value } of answers) {
    const info = fieldsOf(value);
    if (info.eviction_warning) warnings.push(made("p", `${node}: ${info.eviction_warning}`));
    if (+info.eviction_disk_bytes) {
      const sizes = [info.eviction_disk_bytes, info.eviction_used_bytes, info.eviction_cache_bytes].map((count) => size(+count));
      rows.push([node, info.eviction_databases, info.eviction_policy, ...sizes, ...ratesOf(node, info)]);
    }
  }
  at("eviction-section").hidden = !rows.length && !warnings.length;
  fill(at("eviction"), COLUMNS, rows, "No node evicts.");
  patch(at("eviction-warnings"), warnings);
  write(at("eviction-missing"), missing);
}
