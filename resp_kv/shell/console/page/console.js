// The page asks its node every second or two and draws what it is told.

import { ask, askEach, fieldsOf, refusal, request } from "./asking.js";
import { lookAtClients, showClients } from "./clients.js";
import { lookAtDeadData } from "./dead_data.js";
import { lookAtEviction } from "./eviction.js";
import { lookAtHealth, showVerdict } from "./health.js";
import { lookAtHotKeys } from "./hot.js";
import { inspectOnClick, lookAtKey } from "./key.js";
import { patch } from "./patching.js";
import { inSections, keepCurrent } from "./refreshing.js";
import { age, at, counted, drawn, duration, fill, made, size, timeUnit, whole, write } from "./showing.js";
import { lookAtSlowCommands } from "./slow.js";

const COLOURS = ["#0072b2", "#e69f00", "#009e73", "#cc79a7", "#56b4e9", "#d55e00", "#f0e442", "#999999"];
const SECOND = 1000;
const CELLS_MAX = 1024;
let mostMoves = 0, ownRate = null;

// -- nodes ---------------------------------------------------------------------------------------

const SECTIONS = ["INFO", "server", "clients", "memory", "stats", "cluster", "engine", "resp_kv"];

// This node's row has the chart's last sample: two samples of one rate would never agree.
function showOwnRate() {
  if (ownRate !== null && at("own-rate")) write(at("own-rate"), whole(ownRate));
}

async function lookAtNodes() {
  const [info, topology, nodes] = await ask([SECTIONS, ["KV.TOPOLOGY", "STATUS"], ["KV.NODES"]]);
  if (info.error) throw new Error(info.error);
  const own = fieldsOf(info.value);
  const isMember = own.cluster_enabled === "1" || own.cluster_standalone === "1";
  if (refusal(topology) && isMember) throw new Error(topology.error);
  if (topology.error) {
    fill(at("nodes"), ["node", "state", "up", "memory", "disk"], [[`port ${own.tcp_port}`, isMember ? "joining" : "up",
      age(own.uptime_in_seconds), size(own.used_memory_rss), size(+own.table_bytes + +own.log_bytes)]]);
    drawRing([{ address: "this node", partitions: 1, state: "up" }]);
    return;
  }
  const members = topology.value.members.sort((a, b) => a.address.localeCompare(b.address, "en", { numeric: true }));
  const [answers] = await askEach(SECTIONS);
  const infos = Object.fromEntries(answers.map(({ node, value }) => [node, fieldsOf(value)]));
  const told = members.map((member) => infos[member.address]);
  const suspects = Object.fromEntries((nodes.value ?? []).map((node) => [node.id, node["suspected-by"]]));
  const numbers = Object.fromEntries(members.map((member, number) => [member.id, number + 1]));
  fill(at("nodes"), ["", "node", "data centre", "machine", "state", "suspected by", "partitions", "up", "commands/s", "memory", "disk"],
    members.map((member, number) => {
      const info = told[number] ?? {};
      const isOwn = info.run_id === own.run_id;
      const rate = made("span", whole(isOwn ? ownRate ?? info.instantaneous_ops_per_sec : info.instantaneous_ops_per_sec));
      if (isOwn) rate.id = "own-rate";
      return [`${number + 1}`, member.address, member.dc, member.server,
        info.run_id || member.state !== "up" ? member.state : "no answer",
        suspects[member.id] ? suspects[member.id].map((id) => numbers[id] ?? id).join(", ") || "nobody" : "-",
        `${member.partitions}`,
        ...(info.run_id ? [age(info.uptime_in_seconds), rate, size(info.used_memory_rss),
          size(+info.table_bytes + +info.log_bytes)] : ["-", "-", "-", "-"])];
    }));
  drawRing(members);
  showCopies(topology.value);
  showMoves(topology.value);
  await lookAtLeaders(members.map((member, number) => ({ ...member, info: told[number] })));
}

function showCopies({ copies, "copies-wanted": wanted, "copies-available": available }) {
  const away = copies - available, why = away > 0 ? ` (${away} ${away === 1 ? "is" : "are"} down or behind)` : "";
  write(at("copies"), `Copies of each key: ${available}${available < wanted ? ` of ${wanted}` : ""}${why}`);
  at("copies").className = available < wanted ? "bad" : "";
}

function drawRing(members) {
  const total = members.reduce((sum, member) => sum + member.partitions, 0) || 1;
  let from = 0;
  const parts = [];
  members.forEach((member, number) => {
    const to = from + member.partitions / total;
    const [a, b] = [from, Math.min(to, from + 0.9999)].map((share) => 2 * Math.PI * share - Math.PI / 2);
    const point = (angle, radius) => `${radius * Math.cos(angle)} ${radius * Math.sin(angle)}`;
    const large = b - a > Math.PI ? 1 : 0;
    const path = drawn("path", {
      d: `M${point(a, 100)}A100 100 0 ${large} 1 ${point(b, 100)}L${point(b, 60)}A60 60 0 ${large} 0 ${point(a, 60)}Z`,
      fill: COLOURS[number % COLOURS.length], class: ["down", "unreachable"].includes(member.state) ? "down" : "up",
    });
    const title = drawn("title", {});
    write(title, `${member.address}: ${member.partitions} partitions, ${member.state}`);
    path.append(title);
    const label = drawn("text", { x: 80 * Math.cos((a + b) / 2), y: 80 * Math.sin((a + b) / 2), class: "label" });
    write(label, b - a > 0.15 && members.length > 1 ? number + 1 : "");
    parts.push(path, label);
    from = to;
  });
  const text = drawn("text", { x: 0, y: 0 });
  write(text, members.length === 1 ? "1 node" : `${members.length} nodes`);
  patch(at("ring"), [...parts, text]);
}

// -- load ----------------------------------------------------------------------------------------

const MARGIN = { left: 52, right: 16, top: 24, bottom: 22 };
const TICKS = 4;

const compact = (value) => value.toLocaleString("en", { notation: "compact", maximumSignificantDigits: 3 });

async function lookAtLoad() {
  const { samples, span_s: span } = await request("load");
  const last = samples.at(-1);
  write(at("rate"), last ? `${whole(last.per_second)} commands/s` : "-");
  ownRate = last?.per_second ?? null;
  showOwnRate();
  write(at("time"), duration(last?.mean_us));
  write(at("tail"), duration(last?.p99_us));
  const series = (name, scale) => samples.map((sample) => [sample.age_s, sample[name] === null ? null : sample[name] / scale]);
  const [unit, length] = timeUnit(Math.max(0, ...samples.flatMap((sample) => [sample.mean_us, sample.p99_us])));
  drawChart(at("rates"), "commands/s", span, { first: series("per_second", 1) });
  drawChart(at("times"), unit, span, { second: series("p99_us", length), first: series("mean_us", length) });
}

// The smallest of 1, 2, 5, 10, 20, ... that is not below the value.
function roundStep(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * [1, 2, 5, 10].find((factor) => factor * power >= value);
}

// `lines` maps a CSS class to [age in seconds, value] pairs, oldest first. A null value leaves a gap.
function drawChart(svg, unit, span, lines) {
  const right = svg.clientWidth - MARGIN.right, bottom = svg.clientHeight - MARGIN.bottom;
  const most = Math.max(1, ...Object.values(lines).flat().map(([, value]) => value));
  const step = roundStep(most / TICKS), steps = Math.ceil(most / step);
  const x = (seconds) => right - (right - MARGIN.left) * seconds / span;
  const y = (value) => bottom - (bottom - MARGIN.top) * value / (steps * step);
  const label = (text, left, top, anchor) => {
    const element = drawn("text", { x: left, y: top, "text-anchor": anchor });
    write(element, text);
    return element;
  };
  const parts = [label(unit, 0, 12, "start")];
  for (let tick = 0; tick <= steps; tick++) {
    const level = y(tick * step);
    parts.push(drawn("line", { x1: MARGIN.left, x2: right, y1: level, y2: level, class: tick ? "grid" : "axis" }),
      label(compact(tick * step), MARGIN.left - 8, level + 4, "end"));
  }
  for (let seconds = 0; seconds <= span; seconds += 60) {
    parts.push(drawn("line", { x1: x(seconds), x2: x(seconds), y1: seconds === span ? MARGIN.top : bottom, y2: bottom + 4, class: "axis" }),
      label(seconds ? `−${seconds / 60} min` : "now", x(seconds), bottom + 18, "middle"));
  }
  for (const [kind, points] of Object.entries(lines)) {
    const d = points.map(([seconds, value], number) => value === null ? ""
      : `${(points[number - 1]?.[1] ?? null) === null ? "M" : "L"}${x(seconds)} ${y(value)}h0`).join("");
    parts.push(drawn("path", { d, class: kind }));
  }
  patch(svg, parts);
}

// -- databases -----------------------------------------------------------------------------------

let lastIndexes = new Map();

// {address: rows of KV.LEADERS} of the members that answer.
async function askForLeaders(members) {
  const answers = await Promise.all(members.map(({ address }) =>
    ask([["KV.LEADERS"]], address).then(([answer]) => [address, answer.value], () => [address])));
  return Object.fromEntries(answers.filter(([, rows]) => rows));
}

// Followers are asked after the leaders, so that they do not seem to lack what was written in between.
async function lookAtLeaders(members) {
  const answering = members.filter((member) => member.info);
  const early = await askForLeaders(answering), late = await askForLeaders(answering);
  const databases = Object.values(late)[0] ?? [], rows = new Map(), idle = [], indexes = new Map();
  const byAddress = Object.fromEntries(members.map((member) => [member.address, member]));
  const missed = (database, address) =>
    Object.values(late).reduce((sum, told) => sum + (told[database]?.hints[address] ?? 0), 0);
  const isSlow = (database, address) =>
    Object.values(late).some((told) => told[database]?.standing?.[address] === "slow");
  const follower = (database, address, lag) => `${address} ${
    standing(late[address] && byAddress[address]?.info, missed(database, address), lag, databases[database].partition)}${
    isSlow(database, address) ? ", slow" : ""}`;
  // Databases of which the same is to be said share a row.
  const add = (name, ...cells) => rows.set(`${cells}`, [[...rows.get(`${cells}`)?.[0] ?? [], name], ...cells]);
  for (const { database, whole, replicas } of databases) {
    if (whole === "no") {
      add(database, Object.entries(late).map(([address, told]) =>
        `${address} for ${counted(told[database]?.["partitions-led"] ?? 0, "partition")}`).join("\n"),
      members.map(({ address }) => follower(database, address, 0)).join("\n"));
      continue;
    }
    const leaders = leadersOf(database, early, byAddress);
    if (!leaders.size && replicas.some((address) => missed(database, address))) leaders.set("", {});
    if (!leaders.size) idle.push(database);
    for (const [dc, leader] of leaders) {
      // Hints bring a follower that has returned to an idle log up to date, but leave its index as it was.
      const name = `${database}${dc && ` in ${dc}`}`, isMoving = leader["last-index"] > lastIndexes.get(name);
      indexes.set(name, leader["last-index"]);
      const followers = replicas.filter((address) => address !== leader.address && (!dc || byAddress[address]?.dc === dc));
      add(name, leader.address ?? "none", followers.sort().map((address) => {
        const log = late[address]?.[database]?.logs?.find(({ level }) => level === leader.level);
        return follower(database, address, isMoving && log?.term === leader.term ? leader["last-index"] - log["last-index"] : 0);
      }).join("\n") || "none");
    }
  }
  lastIndexes = indexes;
  at("leaders").hidden = !databases.length;
  fill(at("databases"), ["database", "leader", "followers"],
    [...rows.values()].map(([names, ...cells]) => [names.join(", "), ...cells]), "No database has a leader.");
  write(at("idle"), idle.length ? `No leader until a command needs one: ${idle.join(", ")}.` : "");
}

// Maps "" to the leader of a database's log, and each data centre to that of its LOCAL_QUORUM log. A deposed
// leader may not know it yet, so the highest term counts.
function leadersOf(database, told, members) {
  const leaders = new Map();
  for (const [address, rows] of Object.entries(told)) {
    for (const log of rows[database]?.logs ?? []) {
      const dc = log.level === "LOCAL_QUORUM" ? members[address].dc : "";
      if (log.leads === "yes" && log.term >= (leaders.get(dc)?.term ?? 0)) leaders.set(dc, { ...log, address });
    }
  }
  return leaders;
}

// Writes are those of one database. Commits are not: spread databases use the log of its partition, too.
function standing(info, writes, entries, partition) {
  const behind = writes > 0 && `is ${counted(writes, "write")} behind`;
  if (!info) return `does not answer${behind ? `, and ${behind}` : ""}`;
  const lags = [behind, entries > 0 && `lacks ${counted(entries, "commit")} of partition ${partition}`].filter(Boolean);
  return lags.join(", and ") || (+info.repair_partitions_refilling ? "is copying data" : "is up to date");
}

// -- the rest ------------------------------------------------------------------------------------

function showMoves(topology) {
  const left = topology.moving + topology.waiting;
  mostMoves = left && Math.max(mostMoves, left);
  at("progress").hidden = !left;
  at("progress").value = left && 1 - left / mostMoves;
  write(at("moves"), !left ? "All partitions are in place."
    : [`Partitions moving: ${topology.moving}. Queued: ${topology.waiting}.`, ...topology["in-the-way"]].join(" "));
}

async function lookAtHints() {
  const [answers, missing] = await askEach(["KV.HINTS"]);
  fill(at("hints"), ["hints for", "kept by", "writes", "size"], answers.flatMap(({ node, value }) =>
    value.filter((row) => row.count).map((row) => [row.address, node, whole(row.count), size(row.bytes)])),
  answers.length ? "No hints are waiting." : missing);
  write(at("hints-missing"), answers.length ? missing : "");
}

async function lookAtProofs() {
  const [{ value, error }] = await ask([["KV.PARTITIONS"]]);
  if (error) throw new Error(error);
  showProofs(value);
}

function showProofs(partitions) {
  const ages = partitions.map((partition) => partition["verified-age-ms"]);
  const never = ages.filter((age) => age < 0).length;
  write(at("proofs"), !ages.length ? "A single node has no replicas to compare." : never
    ? `${never} of ${ages.length} partitions of this node have not been verified yet.`
    : `All ${ages.length} partitions of this node are verified. The oldest verification is ${
      age(Math.max(...ages) / SECOND)} old.`);
  const step = Math.ceil(ages.length / CELLS_MAX) || 1;
  const groups = Array.from({ length: Math.ceil(ages.length / step) }, (_, number) => ages.slice(number * step, (number + 1) * step));
  patch(at("partitions"), groups.map((group) =>
    made("i", undefined, Math.min(...group) < 0 ? "none" : Math.max(...group) > 3600 * SECOND ? "old" : "new")));
  write(at("cell-size"), step > 1 ? `A square shows the worst of ${step} partitions.` : "");
}

at("look").addEventListener("submit", (event) => {
  event.preventDefault();
  lookAtKey(at("key").value, +at("database").value);
});
inspectOnClick(at("hot-keys"));
at("client-choice").addEventListener("input", showClients);
keepCurrent(lookAtHealth, 2 * SECOND, showVerdict);
keepCurrent(lookAtNodes, 2 * SECOND, inSections("h-nodes", "h-leaders"));
keepCurrent(lookAtHotKeys, 2 * SECOND, inSections("h-hot"));
keepCurrent(lookAtLoad, 2 * SECOND, inSections("h-load"));
keepCurrent(lookAtDeadData, 5 * SECOND, inSections("h-dead"));
keepCurrent(lookAtEviction, 5 * SECOND, inSections("h-eviction"));
keepCurrent(lookAtHints, 5 * SECOND, inSections("h-moves"));
keepCurrent(lookAtProofs, 5 * SECOND, inSections("h-proofs"));
keepCurrent(lookAtClients, 5 * SECOND, inSections("h-clients"));
keepCurrent(lookAtSlowCommands, 5 * SECOND, inSections("h-slow"));
