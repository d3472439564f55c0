// The verdict and the transfers. The node gets both from the code of `resp-kv status` (health.py).

import { NO_ANSWER, request } from "./asking.js";
import { patch } from "./patching.js";
import { at, made, moment } from "./showing.js";

const CAUSES = "It may be down, frozen, or running a long script, which SCRIPT KILL ends.";
let attention = [];

export async function lookAtHealth() {
  const health = await request("health");
  attention = health.attention;
  patch(at("transfers"), health.transfers.map(({ sentence, done_bytes: done, total_bytes: total }) => {
    const line = made("label", sentence), bar = made("progress");
    if (total > 0) bar.value = done / total;
    line.prepend(bar);
    return line;
  }));
}

function aboutStaleness({ reason, since }) {
  return [`${reason}.`, reason === NO_ANSWER && CAUSES, since && `The last verdict is stale, from ${moment(since)}.`]
    .filter(Boolean).join(" ");
}

// A new verdict is shown even if the old one is selected. The lines that stay the same keep their selection.
export function showVerdict(staleness) {
  const wants = staleness ? [aboutStaleness(staleness), ...attention] : attention;
  const lines = wants.length ? wants.map((want) => `! ${want}`) : ["✓ healthy"];
  patch(at("verdict"), lines.map((line) => made("span", line)), { mayPause: false });
  at("verdict").className = wants.length ? "bad" : "good";
}
