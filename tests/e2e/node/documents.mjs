// The JSON interface of node-redis, driven by tests/e2e/documents/test_clients.py:
//     node documents.mjs plain|cluster PORT

import assert from "node:assert/strict";
import { createClient, createCluster } from "redis";

const [scenario, port] = process.argv.slice(2);
const url = `redis://127.0.0.1:${port}`;
const product = { name: "Lámpa", stock: 5, tags: ["a"], sale: false, parts: { stock: 1 } };

for (const RESP of [2, 3]) {
  const client = scenario === "cluster" ? createCluster({ rootNodes: [{ url }], RESP }) : createClient({ url, RESP });
  await client.connect();
  const json = client.json;
  const same = async (reply, expected) => assert.deepEqual(await reply, expected);

  await same(json.set("product", "$", product), "OK");
  await same(json.set("product", "$.name", "x", { condition: "NX" }), null);
  await same(json.get("product"), product);
  await same(json.get("product", { path: "$..stock" }), [5, 1]);
  await same(json.numIncrBy("product", "$..stock", 1), [6, 2]);
  await same(json.numMultBy("product", "$.stock", 0.5), [3]);
  await same(json.arrAppend("product", "$.tags", "b", "c"), [3]);
  await same(json.arrInsert("product", ".tags", 0, "z"), 4);
  await same(json.arrIndex("product", "$.tags", "b"), [2]);
  await same(json.arrPop("product", { path: "$.tags" }), ["c"]);
  await same(json.arrTrim("product", "$.tags", 1, 1), [1]);
  await same(json.arrLen("product", { path: ".tags" }), 1);
  await same(json.strAppend("product", "!", { path: "$.name" }), [7]);
  await same(json.strLen("product", { path: ".name" }), 7);
  await same(json.toggle("product", "$.sale"), [1]);
  await same(json.type("product", { path: "$.tags" }), ["array"]);
  await same(json.objKeys("product"), Object.keys(product));
  await same(json.objLen("product", { path: "$.parts" }), [1]);
  await same(json.merge("product", "$", { parts: null }), "OK");
  await same(json.clear("product", { path: "$.tags" }), 1);
  await same(json.forget("product", { path: "$.name" }), 1);
  await same(json.get("product"), { stock: 3, tags: [], sale: true });
  await same(json.debugMemory("product"), 35);
  await same(json.del("product"), 1);
  await same(json.mSet([1, 2].map((n) => ({ key: `{a}${n}`, path: "$", value: [n] }))), "OK");
  await same(json.mGet(["{a}1", "{a}2", "{a}3"], "$[0]"), [[1], [2], null]);
  await assert.rejects(json.get("{a}1", { path: "$[" }), /position 2/);
  await client.close();
}
console.log(JSON.stringify({ scenario, ok: true }));
