// A Node worker for `ottla bench queues`. Its argument is `ottla` or `BullMQ`; `Drainer` in queues.ts
// describes its input and output.
import { createInterface } from "node:readline";
import { type BullJob, bullMq } from "./bullmq.ts";
import { Tally } from "./tally.ts";

const stallMs = 60_000;

async function startOttla(bootstrap: string, groupId: string, concurrency: number, tally: Tally) {
  const { json, ShareConsumer, topic } = await import("../../../client/index.ts");
  const worker = new ShareConsumer({
    bootstrap,
    groupId,
    topics: [topic("jobs", { value: json<{ id: number }>() })],
    onEvent(event) {
      if (event.kind === "acknowledgementFailed") tally.fail(event.error);
      // The topic has one partition, so a job's id is its offset.
      if (event.kind === "recordsAcknowledged" && event.type === "accept")
        for (const offset of event.offsets) tally.confirm(offset);
    },
  });
  worker.run({ concurrency, eachRecord: async ({ value }) => tally.handle(value.id) }).catch(tally.fail);
  return worker;
}

function startBullMq(url: string, queue: string, concurrency: number, tally: Tally) {
  const options = { connection: { url }, concurrency, removeOnComplete: { count: 0 } };
  return new (bullMq().Worker)(queue, async ({ data }) => tally.handle(data.id), options)
    .on("completed", ({ data }: BullJob) => tally.confirm(data.id))
    .on("error", tally.fail);
}

// Node writes a CPU profile only on a normal exit.
process.on("SIGTERM", () => process.exit());
const start = process.argv[2] === "ottla" ? startOttla : startBullMq;
for await (const line of createInterface({ input: process.stdin })) {
  const [address, name, first, jobs, concurrency] = line.split(" ");
  const tally = new Tally(Number(first), Number(jobs));
  let before = 0;
  const watch = setInterval(() => {
    if (tally.confirmed === before) tally.fail(new Error(`stalled after ${before} of ${jobs} jobs`));
    before = tally.confirmed;
  }, stallMs);
  const worker = await start(address!, name!, Number(concurrency), tally);
  const answer = await tally.rate.catch(String);
  clearInterval(watch);
  await worker.close();
  process.stdout.write(`${String(answer).replaceAll("\n", " ")}\n`);
}
