// Keyv, and the transactions of ioredis and node-redis, with keys of many slots in database 0.
// node across.mjs SCENARIO PORT prints {"scenario", "ok"} when all is well.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import KeyvRedis from '@keyv/redis';
import Redis from 'ioredis';
import Keyv from 'keyv';
import { createClient, WatchError } from 'redis';

const [scenario, port] = process.argv.slice(2);
const url = `redis://127.0.0.1:${port}/0`;
const HOUR_MS = 3600000;

async function keyv() {
  const [users, pages] = ['users', 'pages'].map((namespace) => new Keyv(new KeyvRedis(url), { namespace }));
  const entries = Array.from({ length: 40 }, (_, n) => (
    { key: `user${n}`, value: { n }, ttl: n % 2 ? HOUR_MS : undefined }));
  const keys = entries.map((entry) => entry.key);
  assert.equal(await pages.set('home', 'hello'), true);
  await users.setMany(entries);
  assert.deepEqual(await users.getMany([...keys, 'none']), [...entries.map(({ value }) => value), undefined]);
  assert.deepEqual(await users.hasMany(['user1', 'none', 'user2']), [true, false, true]);
  assert.equal(await users.deleteMany(keys.slice(3)), true);
  assert.equal(await users.deleteMany(keys.slice(3)), false);
  assert.equal(await users.delete('user2'), true);

  await users.setMany(['brief', 'short'].map((key) => ({ key, value: 1, ttl: 100 })));
  while ((await users.hasMany(['brief', 'short'])).includes(true)) await sleep(20);
  const found = {};
  for await (const [key, value] of users.iterator()) found[key] = value;
  assert.deepEqual(found, { user0: { n: 0 }, user1: { n: 1 } });
  await users.clear();
  assert.equal(await users.has('user0'), false);
  assert.equal(await pages.get('home'), 'hello');
}

async function ioredis() {
  const [client, other] = [new Redis(url), new Redis(url)];
  const replies = await client.multi().set('a', 1).incr('b').hset('h', 'f', 'v').hgetall('h').exec();
  assert.deepEqual(replies, ['OK', 1, 1, { f: 'v' }].map((reply) => [null, reply]));
  const increment = () => client.multi().incr('a').incr('b').exec();
  await client.watch('a', 'h');
  await other.hset('h', 'f', 'w');
  assert.equal(await increment(), null);
  // The transactions of one connection keep their order, although none waits for the one before it.
  const all = await Promise.all(Array.from({ length: 20 }, increment));
  all.forEach((reply, n) => assert.deepEqual(reply, [[null, n + 2], [null, n + 2]]));
}

async function nodeRedis(RESP) {
  const [client, other] = await Promise.all([0, 1].map(() => createClient({ url, RESP }).connect()));
  const replies = await client.multi().set('a', 1).incr('b').hSet('h', 'f', 'v').hGetAll('h').exec();
  assert.equal(JSON.stringify(replies), '["OK",1,1,{"f":"v"}]');
  const increment = () => client.multi().incr('a').incr('b').exec();
  await client.watch(['a', 'h']);
  await other.hSet('h', 'f', 'w');
  await assert.rejects(increment(), WatchError);
  // A transaction keeps its place among the plain commands of its connection.
  const all = await Promise.all([client.set('a', 5), increment(), client.get('b'), client.set('b', 0)]);
  assert.deepEqual(all, ['OK', [6, 2], '2', 'OK']);
  assert.deepEqual(await other.mGet(['a', 'b']), ['6', '0']);
}

await { keyv, ioredis, 'node-redis': () => nodeRedis(2), 'node-redis-resp3': () => nodeRedis(3) }[scenario]();
console.log(JSON.stringify({ scenario, ok: true }));
process.exit(0);
