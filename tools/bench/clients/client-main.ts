// The process of one client. It runs the jobs of its parent one at a time, and stays alive between them, so
// that its code remains compiled.
import { randomBytes, randomUUID } from "node:crypto";
import type { Job, Tally } from "./clients.ts";
import { type Driver, driverOf } from "./drivers.ts";

type Times = Pick<Tally, "seconds" | "cpuSeconds">;

const keys = 1_000;
const valueBytes = 100;
const readMs = 120_000;

/** The returned function reports the time since this call. */
function stopwatch(): () => Times {
  const beganMs = performance.now();
  const before = process.cpuUsage();
  return () => {
    const { user, system } = process.cpuUsage(before);
    return { seconds: (performance.now() - beganMs) / 1_000, cpuSeconds: (user + system) / 1e6 };
  };
}

async function produce(driver: Driver, job: Job & { kind: "produce" }): Promise<Tally> {
  const { perCall, warmupMs, measureMs, atLeast = 1 } = job;
  const all = Array.from({ length: keys }, (_, at) => ({
    key: Buffer.from(`key-${at}`),
    value: randomBytes(valueBytes),
  }));
  const calls = Array.from({ length: keys / perCall }, (_, at) =>
    all.slice(at * perCall, (at + 1) * perCall),
  );
  const { send, close } = await driver.producer(job, calls);
  const sendFor = async (ms: number, least: number): Promise<number> => {
    let sent = 0;
    for (const endMs = performance.now() + ms; sent < least || performance.now() < endMs; sent += perCall)
      await send();
    return sent;
  };
  const unmeasured = await sendFor(warmupMs, 1);
  const elapsed = stopwatch();
  const messages = await sendFor(measureMs, atLeast);
  const tally = { messages, unmeasured, ...elapsed() };
  await close();
  return tally;
}

/** The clock starts when the group has formed. From the first message on, it would miss the first fetch. */
async function readOnce(driver: Driver, job: Job & { kind: "consume" }): Promise<Tally> {
  const { promise, resolve, reject } = Promise.withResolvers<Times>();
  let elapsed: (() => Times) | undefined;
  let messages = 0;
  let bytes = 0;
  const problem = (): Error => new Error(`${messages} of ${job.messages} messages were read, ${bytes} bytes`);
  const timer = setTimeout(() => reject(problem()), readMs);
  const starting = driver.consumer(job, {
    groupId: `bench-${randomUUID()}`,
    inBatches: job.inBatches,
    onJoined: () => void (elapsed ??= stopwatch()),
    onValue(value) {
      bytes += value?.length ?? 0;
      if (++messages === job.messages) resolve(elapsed!());
    },
    onError: reject,
  });
  const [stop, time] = await Promise.all([starting, promise]);
  clearTimeout(timer);
  await stop();
  if (messages !== job.messages || bytes !== messages * valueBytes) throw problem();
  return { messages, unmeasured: 0, ...time };
}

/** Reads the whole topic as often as it takes to fill the time, including that for joining the group. */
async function consume(driver: Driver, job: Job & { kind: "consume" }): Promise<Tally> {
  const sum = { messages: 0, unmeasured: 0, seconds: 0, cpuSeconds: 0 };
  const endMs = performance.now() + job.measureMs;
  do {
    const pass = await readOnce(driver, job);
    for (const key of ["messages", "seconds", "cpuSeconds"] as const) sum[key] += pass[key];
  } while (performance.now() < endMs);
  return sum;
}

process.once("disconnect", () => process.exit(1));
process.on("message", (job: Job) => {
  driverOf(job.client)
    .then((driver) => (job.kind === "produce" ? produce(driver, job) : consume(driver, job)))
    .catch((error: unknown) => ({ failed: error instanceof Error ? error.message : String(error) }))
    .then((result) => process.send?.(result));
});
