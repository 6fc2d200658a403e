// node-redis or ioredis. Arguments: which of them, and the port. See run.sh.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { createClient } from "redis";
import { Redis } from "ioredis";

const [name, port] = process.argv.slice(2);
const io = name === "ioredis";
const r = io ? new Redis(Number(port)) : await createClient({ url: `redis://127.0.0.1:${port}` }).connect();
const lock = (who) => (io ? r.set(`${name}:lock`, who, "EX", 600, "NX") : r.set(`${name}:lock`, who, { EX: 600, NX: true }));

assert.equal(await lock("me"), "OK");
assert.equal(await lock("other"), null);
// These share one connection and take effect in order.
await Promise.all([r.set(`${name}:session`, "a"), r.append(`${name}:session`, "da"), r.expire(`${name}:session`, 600)]);

let counted = 0, unknown = 0;
for (let i = 0, after = 0; after < 64; i++) {
  try {
    await r.incr(`${name}:page:${i % 16}`);
    counted++;
    after += await r.exists("killed");
  } catch (e) {
    if (e.message.startsWith("UNKNOWN")) unknown++;
    else if (!e.message.startsWith("UNAVAILABLE")) throw e;
  }
  await sleep(10);
}

const pages = [], pattern = `${name}:page:*`;
for await (const keys of io ? r.scanStream({ match: pattern, count: 5 }) : r.scanIterator({ MATCH: pattern, COUNT: 5 })) pages.push(...keys);
const total = (await (io ? r.mget(pages) : r.mGet(pages))).reduce((sum, n) => sum + Number(n), 0);
assert(counted <= total && total <= counted + unknown, `${total} visits`);
assert.equal(await r.get(`${name}:session`), "ada");
assert((await r.ttl(`${name}:session`)) > 0);
const release = ["DELEX", `${name}:lock`, "IFEQ", "me"];
assert.equal(await (io ? r.call(...release) : r.sendCommand(release)), 1);
await r.quit();
console.log(`${counted} visits acknowledged, ${unknown} unknown, ${total} stored`);
