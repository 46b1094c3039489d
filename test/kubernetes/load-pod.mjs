// test: runs in a pod for at most an hour. It writes ten numbered records a second to each of six partitions,
// reads them in a group, and commits transactions. Its HTTP port reports on that; see load.ts.
import { lookup } from "node:dns";
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { Admin, Consumer, Producer } from "ottla";

setTimeout(() => process.exit(), 3_600_000);
const connection = { bootstrap: "events-ottla:9092" };
const topic = "load";
const admin = new Admin(connection);
for (const name of [topic, "transactions"]) {
  await admin.createTopics([{ name, partitions: 6, replicationFactor: 3 }]);
  await admin.waitForTopic(name);
}

// Like the clients of a busy cluster, this keeps the pods' addresses in the DNS cache, where they go stale.
const { brokers } = await admin.describeCluster();
for (const { host } of brokers) setInterval(() => lookup(`${host}.`, () => {}), 1_000);

const acknowledged = Array(6).fill(0);
const consumed = Array(6).fill(0);
const failures = [];
let longestMs = 0;
const numberIn = (value) => Number(Buffer.from(value).toString());

const producer = new Producer(connection);
async function write(partition) {
  for (;;) {
    const beganMs = performance.now();
    await producer.send({ topic, partition, value: String(acknowledged[partition]) });
    acknowledged[partition]++;
    const ms = Math.round(performance.now() - beganMs);
    if (ms > 500) console.log(`${new Date().toISOString()} a write to partition ${partition} took ${ms} ms`);
    longestMs = Math.max(longestMs, ms);
    await sleep(100 - (Date.now() % 100));
  }
}

// Transactions also need the connections on which coordinators send markers.
const committed = Array(3).fill(0);
let transactionMs = 0;
async function transact(id) {
  const own = new Producer({ ...connection, transactionalId: `load-${id}` });
  const records = acknowledged.map((_, partition) => ({ topic: "transactions", partition, value: "v" }));
  for (; ; committed[id]++) {
    const beganMs = performance.now();
    const attempt = () => own.transaction((one) => Promise.all(records.map((record) => one.send(record))));
    // While pods are replaced, a transaction can time out.
    while (!(await attempt().catch(({ message }) => console.log(message)))) await sleep(500);
    transactionMs = Math.max(transactionMs, Math.round(performance.now() - beganMs));
    await sleep(200);
  }
}

const consumer = new Consumer({ ...connection, groupId: topic, offsetReset: "earliest" });
await consumer.subscribe([topic]);
function eachRecord({ partition, value }) {
  // A group may repeat records, but never gets past one that it has skipped.
  if (numberIn(value) === consumed[partition]) consumed[partition]++;
}
const writers = [...acknowledged.keys().map(write), ...committed.keys().map(transact)];
for (const work of [consumer.run({ eachRecord }), ...writers])
  work.catch((error) => failures.push(error.message));

async function mark() {
  const wanted = acknowledged.map((count) => count + 5);
  while (failures.length === 0 && wanted.some((count, at) => consumed[at] < count)) await sleep(100);
  const before = [...committed];
  while (before.some((count, id) => committed[id] === count)) await sleep(100);
  const figures = { longestMs, transactionMs, failures };
  transactionMs = 0;
  longestMs = 0;
  return figures;
}

async function verify() {
  const wanted = [...acknowledged];
  const read = wanted.map(() => 0);
  let misplaced = 0;
  await using reader = new Consumer(connection);
  for await (const { partition, value } of reader.range({ topic }))
    if (numberIn(value) !== read[partition]++) misplaced++;
  const lost = wanted.reduce((sum, count, at) => sum + Math.max(0, count - read[at]), 0);
  return { acknowledged: wanted.reduce((sum, count) => sum + count), lost, misplaced };
}

createServer(async ({ url }, response) => {
  response.end(JSON.stringify(await (url === "/mark" ? mark() : verify())));
}).listen(8000);
