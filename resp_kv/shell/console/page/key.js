// "Inspect a key": where it lies, its TTL, its versions, and the button that resolves a conflict.

import { askShortened, post } from "./asking.js";
import { previewOf, textPreview } from "./preview.js";
import { age, at, counted, made, whole, write } from "./showing.js";

const NO_KEY = "There is no such key.";
const PTTL_OF_NO_KEY = -2;

// Answers may come in any order, and only those of the latest lookup are shown.
let latestLookup = 0;

export async function lookAtKey(key, database) {
  const lookup = ++latestLookup;
  show({ where: "" });
  const found = await inspected(key, database).catch((error) => ({ where: error.message }));
  if (lookup === latestLookup) show(found);
}

function show({ where, ttl = "", cards = [], contents = [] }) {
  write(at("where"), where);
  write(at("ttl"), ttl);
  at("versions").replaceChildren(...cards);
  at("contents").replaceChildren(...contents);
}

// The context is read first: resolving must not replace a version that was never shown.
async function inspected(key, database) {
  const [value, where, versions, nodes, kind, pttl] = await askShortened(database, [
    ["KV.GET", key], ["KV.WHERE", key], ["KV.VERSIONS", key], ["KV.NODES"], ["TYPE", key], ["PTTL", key]]);
  const ttl = pttl.error ?? (pttl.value === PTTL_OF_NO_KEY ? "" : ttlOf(pttl.value));
  if (where.error) {
    if (kind.error) throw new Error(kind.error);
    return kind.value === "none" ? { where: NO_KEY }
      : { where: `A ${kind.value}. ${where.error}`, ttl, contents: await previewOf(key, database, kind.value) };
  }
  const names = Object.fromEntries((nodes.value ?? where.value.replicas).map((node) => [node.id, node.address]));
  const isCollection = kind.value && !["none", "string"].includes(kind.value);
  const description = kind.value === "ReJSON-RL" ? "(a JSON document: replicas keep the one that was written last)"
    : `(a ${kind.value}: replicas merge it element by element)`;
  const found = versions.value ?? [];
  const context = found.length > 1 && !isCollection && value.value?.[0];
  const cards = found.map((version) => {
    const box = card(version, names, isCollection ? description : version.value ?? "(deleted)");
    if (context && version.value !== null) box.append(made("p", ttlOf(version.ttl)));
    if (context) box.append(keepButton({ database, key, dot: version.dot, context }));
    return box;
  });
  const needsPreview = isCollection || (kind.value === "string" && !cards.length);
  const absence = versions.error ?? (needsPreview ? "" : NO_KEY);
  return {
    where: placeOf(where.value),
    ttl,
    cards: cards.length ? cards : [made("p", absence)],
    contents: needsPreview ? await previewOf(key, database, kind.value) : [],
  };
}

function ttlOf(milliseconds) {
  if (milliseconds < 0) return "TTL: none";
  const seconds = Math.ceil(milliseconds / 1000);
  return `TTL: ${whole(seconds)} s${seconds < 60 ? "" : ` (${age(seconds)})`}`;
}

function placeOf({ slot, partition, replicas }) {
  const holding = ({ answered, siblings }) =>
    answered !== "yes" ? "does not answer" : siblings ? counted(siblings, "version") : "has nothing";
  return `Slot ${slot}, partition ${partition}; replicas: ${
    replicas.map((replica) => `${replica.address} (${holding(replica)})`).join(", ")}`;
}

function card(version, names, value) {
  const box = made("article");
  box.append(made("strong", new Date(version.time).toLocaleString()),
    made("p", `written by ${names[version.server] ?? version.server}; held by ${
      version.replicas.map((id) => names[id] ?? id).join(", ")}`),
    ...textPreview(value));
  return box;
}

function keepButton(choice) {
  const button = made("button", "Keep this one");
  button.addEventListener("click", async () => {
    const answer = await post("keep", choice).catch((error) => ({ error: error.message }));
    if (button.isConnected) await lookAtKey(choice.key, choice.database);
    at("key").focus();
    if (answer.error) write(at("where"), answer.error);
  });
  return button;
}
