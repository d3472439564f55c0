// The clients of this node. A browser cannot draw thousands of rows every few seconds, so there is a filter.

import { ask } from "./asking.js";
import { age, at, counted, fill, write } from "./showing.js";

const ROWS_MAX = 50;
const COLUMNS = ["address", "name", "user", "connected", "last command", "database"];
let rows = [], refusal = null;

function rowOf(line) {
  const client = Object.fromEntries(line.split(" ").map((pair) => pair.split(/=(.*)/)));
  return [client.addr || "-", client.name || "-", client.user, age(client.age), client.cmd, client.db];
}

export async function lookAtClients() {
  const [{ value, error }] = await ask([["CLIENT", "LIST"]]);
  rows = (value ?? "").split("\n").filter(Boolean).map(rowOf);
  refusal = error;
  showClients();
}

export function showClients() {
  const wanted = at("client-filter").value.trim();
  const matching = rows.filter((row) => row.some((cell) => cell.includes(wanted)));
  const shown = at("all-clients").checked ? matching : matching.slice(0, ROWS_MAX);
  fill(at("clients"), COLUMNS, shown, refusal ?? "None.");
  const total = counted(rows.length, "client");
  const amount = wanted ? `${counted(matching.length, "client")} that match, among ${total}` : total;
  write(at("client-count"), refusal ? "" : shown.length < matching.length ? `The first ${shown.length} of ${amount}.` : `All ${amount}.`);
}
