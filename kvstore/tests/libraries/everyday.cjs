// Everyday calls of node-redis and ioredis. tests/processes/libraries.rs runs this with: PORT plain|cluster 2|3 LIBRARY.

const { deepStrictEqual: equal, ok } = require("node:assert");
const { createInterface } = require("node:readline");
const { setTimeout: sleep } = require("node:timers/promises");

const [port, mode, protocol, library] = process.argv.slice(2);
const address = { host: "127.0.0.1", port: Number(port) };

async function connect() {
  if (library === "ioredis") {
    const Redis = require("ioredis");
    const redisOptions = { protocol: Number(protocol) };
    const client = mode === "plain" ? new Redis({ ...address, ...redisOptions }) : new Redis.Cluster([address], { redisOptions });
    return client.on("error", () => {});
  }
  const { createClient, createCluster } = require("redis");
  const [node, RESP] = [{ socket: address }, Number(protocol)];
  const client = mode === "plain" ? createClient({ ...node, RESP }) : createCluster({ rootNodes: [node], RESP });
  await client.on("error", () => {}).connect();
  return client;
}

// A library reports the loss of its own connection, and an application tries again.
async function clear(client) {
  for (;;) {
    try {
      return await client.del(["{t}a", "{t}b", "{t}n", "{t}lock"]);
    } catch (error) {
      console.error(`${library}, ${mode}: ${error}`);
      await sleep(300);
    }
  }
}

async function everydayCalls(client) {
  const call = (name, ...words) => client[library === "ioredis" ? name.toLowerCase() : name](...words);
  await clear(client);
  equal(await call("mSet", { "{t}a": "1", "{t}b": "two\r\nlines" }), "OK");
  equal(await call("mGet", ["{t}b", "{t}n"]), ["two\r\nlines", null]);
  equal([await call("setNX", "{t}a", "2"), await call("setNX", "{t}lock", "2")], [0, 1]);
  equal([await call("incrBy", "{t}n", 5), await call("incrByFloat", "{t}n", 0.5)], [5, "5.5"]);
  equal(await call("setEx", "{t}lock", 1000, "mine"), "OK");
  ok((await client.ttl("{t}lock")) >= 900);
  equal(await Promise.all(["persist", "strLen", "getDel"].map((name) => call(name, "{t}lock"))), [1, 4, "mine"]);
  if (mode === "plain") {
    equal(await client.watch("{t}a"), "OK");
    equal(await client.keys("{t}[a]"), ["{t}a"]);
  }
  const replies = await client.multi().incr("{t}a").get("{t}a").exec();
  equal(library === "ioredis" ? replies.map(([, reply]) => reply) : replies, [2, "2"]);
}

async function main() {
  let client;
  for await (const _ of createInterface({ input: process.stdin })) {
    const limit = setTimeout(() => ok(false, "the round takes more than a minute"), 60_000);
    client ??= await connect();
    await everydayCalls(client);
    clearTimeout(limit);
    console.log("done");
  }
  process.exit(0);
}

main();
