// "Inspect a key": where it lies, its TTL, its versions, and the button that resolves a conflict.

import { askShortened, post } from "./asking.js";
import { keyIn, keyText } from "./key_text.js";
import { previewOf, textPreview } from "./preview.js";
import { age, at, counted, made, moment, whole, write } from "./showing.js";

const PTTL_OF_NO_KEY = -2;
const KEY_LETTERS_MAX = 120;

// Answers may come in any order, and only those of the latest lookup are shown.
let latestLookup = 0;

// `text` may have escapes. If they lead to no key, one that has those very backslashes is shown.
export async function lookAtKey(text, database) {
  const lookup = ++latestLookup, key = keyIn(text);
  show({});
  try {
    let found = await inspected(key, database);
    if (!found.exists && key !== text) {
      const literal = await inspected(text, database);
      if (literal.exists) found = literal;
    }
    if (lookup === latestLookup) show({ ...found, time: `Looked up at ${moment(new Date())}, and not refreshed.` });
  } catch (error) {
    if (lookup === latestLookup) show({ where: error.message });
  }
}

// A key that is too long for a table cannot be typed back, so it ends in a link that inspects it.
export function keyCell(key, database) {
  const text = keyText(key), letters = [...text];
  if (letters.length <= KEY_LETTERS_MAX) return text;
  const cell = made("span", `${letters.slice(0, KEY_LETTERS_MAX).join("")} ... `), link = made("a", "inspect");
  link.href = "#h-key";
  Object.assign(link.dataset, { key: text, database });
  cell.append(link);
  return cell;
}

export function inspectOnClick(table) {
  table.addEventListener("click", (event) => {
    const { key, database } = event.target.dataset;
    if (key === undefined) return;
    at("key").value = key;
    at("database").value = database;
    lookAtKey(key, +database);
  });
}

function show({ where = "", ttl = "", cards = [], contents = [], time = "" }) {
  for (const [id, text] of Object.entries({ where, ttl, "looked-up": time })) write(at(id), text, { mayPause: false });
  at("versions").replaceChildren(...cards);
  at("contents").replaceChildren(...contents);
}

// The context is read first: resolving must not replace a version that was never shown.
async function inspected(key, database) {
  const [value, where, versions, nodes, kind, pttl] = await askShortened(database, [
    ["KV.GET", key], ["KV.WHERE", key], ["KV.VERSIONS", key], ["KV.NODES"], ["TYPE", key], ["PTTL", key]]);
  const ttl = pttl.error ?? (pttl.value === PTTL_OF_NO_KEY ? "" : ttlOf(pttl.value));
  const exists = Boolean(kind.value) && kind.value !== "none";
  const absence = `There is no such key in database ${database}.`;
  if (where.error) {
    if (kind.error) throw new Error(kind.error);
    return !exists ? { where: absence }
      : { exists, where: `A ${kind.value}. ${where.error}`, ttl, contents: await previewOf(key, database, kind.value) };
  }
  const { replicas } = where.value;
  const names = Object.fromEntries((nodes.value ?? replicas).map((node) => [node.id, node.address]));
  const isCollection = exists && kind.value !== "string";
  // KV.VERSIONS may have a tombstone for a key that has never existed, as after a flush.
  const found = replicas.some(({ siblings }) => siblings) ? versions.value ?? [] : [];
  const context = found.length > 1 && !isCollection && value.value?.[0];
  const cards = found.map((version) => {
    const ending = version.value === null ? endingOf(version, replicas) : null;
    const box = card(version, names, ending);
    if (isCollection) box.append(made("p", aboutCollection(kind.value, replicas.length), "remark"));
    else if (!ending) box.append(...textPreview(version.value));
    if (context && !ending) box.append(made("p", ttlOf(version.ttl)));
    if (context) box.append(keepButton({ database, key, dot: version.dot, context }));
    return box;
  });
  const needsPreview = isCollection || (exists && !cards.length);
  const remark = kind.value === "none" ? absence : cards.length || needsPreview ? "" : kind.error;
  return {
    exists,
    where: [remark, placeOf(where.value)].filter(Boolean).join(" "),
    ttl,
    cards,
    contents: needsPreview ? await previewOf(key, database, kind.value) : [],
  };
}

function aboutCollection(kind, replicaCount) {
  const [name, rule] = kind === "ReJSON-RL" ? ["a JSON document", "replicas keep the one that was written last"]
    : [`a ${kind}`, "replicas merge it element by element"];
  return `This is ${name}${replicaCount > 1 ? `: ${rule}` : ""}.`;
}

// Why a version has no value. KV.WHERE tells that only of each replica's newest version.
function endingOf(version, replicas) {
  const holder = replicas.find(({ dot }) => `${dot}` === `${version.dot}`);
  return !holder ? "Deleted or expired" : holder.deleted === "yes" ? "Deleted" : "Expired";
}

function ttlOf(milliseconds) {
  if (milliseconds < 0) return "TTL: none";
  const seconds = Math.ceil(milliseconds / 1000);
  return `TTL: ${whole(seconds)} s${seconds < 60 ? "" : ` (${age(seconds)})`}`;
}

function placeOf({ slot, partition, replicas }) {
  const holding = ({ answered, siblings, deleted, expired }) => answered !== "yes" ? "does not answer"
    : !siblings ? "has nothing" : siblings > 1 || (deleted !== "yes" && expired !== "yes") ? counted(siblings, "version")
    : deleted === "yes" ? "has a tombstone" : "has an expired version";
  return `Slot ${slot}, partition ${partition}; replicas: ${
    replicas.map((replica) => `${replica.address} (${holding(replica)})`).join(", ")}`;
}

function card(version, names, ending) {
  const box = made("article", undefined, ending && "gone"), time = new Date(version.time).toLocaleString();
  box.append(made("strong", ending ? `${ending}, so it has no value` : time),
    made("p", `${ending ? `${ending === "Deleted" ? "deleted" : "written"} ${time}` : "written"} by ${names[version.server] ?? version.server}; held by ${
      version.replicas.map((id) => names[id] ?? id).join(", ")}`));
  return box;
}

function keepButton(choice) {
  const button = made("button", "Keep this one");
  button.addEventListener("click", async () => {
    const answer = await post("keep", choice).catch((error) => ({ error: error.message }));
    if (button.isConnected) await lookAtKey(keyText(choice.key), choice.database);
    at("key").focus();
    if (answer.error) write(at("where"), answer.error);
  });
  return button;
}
