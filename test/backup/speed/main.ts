// test: a benchmark of `ottla backup run` and `ottla backup restore`, beside `ottla mirror run`:
//
//   node test/backup/speed/main.ts [--cases 1x6,1x1000,10x6,requests] [--pairs 3] [--built] [--s3]
//                                  [--source-brokers 1] [--target-memory BYTES]
//
// A case is GB x partitions. In each pair, the mirror copies the source to a new broker, and a backup goes to
// a new folder and from there to a new broker; the order alternates. Every copy is a new process with default
// settings, timed from its spawn. The net figures leave out the time that its `--help` takes, which is that
// of loading. `requests` counts the store's requests per round of a continuous backup.
//
// `--built` runs the output of `npm run build`. `--s3` uses SeaweedFS on this machine instead of a folder.
// `--target-memory` is the memory budget of the brokers that are copied to. It needs Linux, and three times
// the largest case in the temporary folder.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { tmpdir } from "node:os";
import { resolve } from "node:path";
import { createInterface } from "node:readline";
import { isDeepStrictEqual, parseArgs } from "node:util";
import { freePort } from "../../../base/real/free-ports.ts";
import { openStore } from "../../../base/real/open-store.ts";
import { listAll } from "../../../base/retrying-store.ts";
import { Admin, Producer } from "../../../client/index.ts";
import { Child, scratchFolder } from "../../../tools/bench/child.ts";
import { endOnSignals } from "../../../tools/bench/interruption.ts";
import { cpuSecondsOf, peakResidentMiBOf } from "../../../tools/bench/measure/machine.ts";
import { median } from "../../../tools/bench/measure/row.ts";
import { type Backlog, fill, valueBytes, watchCopy } from "../../../tools/bench/mirror.ts";
import { ottlaFrom } from "../../../tools/cli/bench/systems.ts";
import { topicsPrefix } from "../../../tools/operations/backup/checkpoint.ts";

interface Cost {
  readonly seconds: number;
  readonly netSeconds: number;
  readonly cpuSeconds: number;
  readonly peakMB: number;
}

type Pair = Readonly<Record<"mirror" | "backup" | "restore", Cost>>;

const { values } = parseArgs({
  options: {
    cases: { type: "string", default: "1x6,1x1000,10x6,requests" },
    pairs: { type: "string", default: "3" },
    built: { type: "boolean", default: false },
    s3: { type: "boolean", default: false },
    "source-brokers": { type: "string", default: "1" },
    "target-memory": { type: "string" },
  },
});
const cases = values.cases.split(",");
const pairs = Number(values.pairs);
if (!cases.every((one) => /^(\d*\.?\d+x\d+|requests)$/.test(one)) || !Number.isInteger(pairs) || pairs < 1)
  throw new Error("expected --cases such as 1x6,requests, and a positive integer for --pairs");

const launcher = resolve(import.meta.dirname, "../../../bin/ottla.mjs");
const topic = "copied";
const shareMin = 0.7;
const peakMBMax = 250;
const sampleMs = 20;
const roundsPerDay = (24 * 60) / 5;
const roundsCounted = 4;

endOnSignals();
const startCluster = ottlaFrom({ built: values.built, data: tmpdir() });
await using s3 = values.s3 ? await (await import("../../connect/servers/s3.ts")).startS3() : null;
Object.assign(process.env, s3?.envFor("admin"), values.built ? { OTTLA_BUILT: "1" } : {});

function start(words: readonly string[], output: "ignore" | "pipe" = "ignore"): Child {
  const child = spawn(process.execPath, [launcher, ...words], { stdio: ["ignore", output, "inherit"] });
  return new Child(`ottla ${words.join(" ")}`, child);
}

async function succeeds(child: Child): Promise<void> {
  if (!child.ended.aborted) await once(child.ended, "abort");
  if (child.process.exitCode !== 0) throw child.ended.reason;
}

async function measure(words: readonly string[], finishes = succeeds): Promise<Cost> {
  const helpMs = performance.now();
  await succeeds(start([...words, "--help"]));
  const startMs = performance.now();
  await using child = start(words);
  const used = { cpuSeconds: 0, peakMB: 0 };
  // These figures vanish with the process.
  const sample = (): void => {
    used.cpuSeconds = Math.max(used.cpuSeconds, cpuSecondsOf(child.process.pid!));
    used.peakMB = Math.max(used.peakMB, (peakResidentMiBOf(child.process.pid!) * 2 ** 20) / 1e6);
  };
  const sampling = setInterval(sample, sampleMs);
  await finishes(child).finally(() => clearInterval(sampling));
  const seconds = (performance.now() - startMs) / 1_000;
  const figures = `CPU ${used.cpuSeconds.toFixed(1)} s, ${used.peakMB.toFixed(0)} MB`;
  console.log(`  ${words[0]} ${words[1]}: ${seconds.toFixed(1)} s, ${figures}`);
  return { seconds, netSeconds: seconds - (startMs - helpMs) / 1_000, ...used };
}

async function endsAt(bootstrap: string): Promise<Map<number, number>> {
  await using admin = new Admin({ bootstrap });
  const ends = await admin.listOffsets({ topic, at: "latest" });
  return new Map(ends.map(({ partition, offset }) => [partition, offset]));
}

async function toNewBroker(from: string, copy: (to: string) => Promise<Cost>): Promise<Cost> {
  const budget = values["target-memory"];
  const settings = budget === undefined ? {} : { "ottla.memory.budget.bytes": budget };
  await using target = await startCluster({ brokers: 1, settings });
  const cost = await copy(target.connection.bootstrap);
  if (!isDeepStrictEqual(await endsAt(target.connection.bootstrap), await endsAt(from)))
    throw new Error("the copy's end offsets differ from the source's");
  return cost;
}

function mirror(from: string, backlog: Backlog): Promise<Cost> {
  return toNewBroker(from, (to) =>
    measure(["mirror", "run", "--from", from, "--bootstrap", to], async (child) => {
      await watchCopy(child, { from, to }, backlog);
    }),
  );
}

/** Its objects are deleted on disposal. */
async function newStore() {
  const folder = scratchFolder(tmpdir(), "ottla-backup-");
  const store = await openStore(s3 ? `s3://${await s3.createBucket()}` : folder.path);
  const objects = (prefix: string) => Array.fromAsync(listAll(store, prefix));
  return {
    url: store.url,
    objects,
    async [Symbol.asyncDispose]() {
      if (s3) await store.delete((await objects("")).map(({ key }) => key));
      store.close();
      folder[Symbol.dispose]();
    },
  };
}

async function backUpAndRestore(from: string): Promise<Omit<Pair, "mirror">> {
  await using store = await newStore();
  const backup = await measure(["backup", "run", store.url, "--bootstrap", from]);
  const restore = await toNewBroker(from, (to) =>
    measure(["backup", "restore", store.url, "--bootstrap", to, "--execute"]),
  );
  const sizes = (await store.objects(topicsPrefix)).map(({ bytes }) => bytes).sort((a, b) => a - b);
  const at = (share: number) => (sizes[Math.floor(share * (sizes.length - 1))]! / 1_024).toFixed(0);
  console.log(`  ${sizes.length} objects; KiB at 10, 50 and 90 %: ${[0.1, 0.5, 0.9].map(at).join(", ")}`);
  return { backup, restore };
}

async function startSource(backlog: Backlog) {
  const source = await startCluster({ brokers: Number(values["source-brokers"]) });
  await using admin = new Admin(source.connection);
  await fill(admin, source.connection.bootstrap, backlog);
  return source;
}

async function compare(gigabytes: number, partitions: number): Promise<void> {
  const title = `${gigabytes} GB in ${partitions} partitions`;
  const backlog = { topic, partitions, records: Math.round((gigabytes * 1e9) / valueBytes) };
  console.log(`${title}: filling the source`);
  await using source = await startSource(backlog);
  const from = source.connection.bootstrap;
  const results: Pair[] = [];
  for (let pair = 0; pair < pairs; pair++) {
    console.log(`pair ${pair + 1} of ${pairs}`);
    const first = pair % 2 === 0 ? await mirror(from, backlog) : null;
    results.push({ ...(await backUpAndRestore(from)), mirror: first ?? (await mirror(from, backlog)) });
  }
  const rowOf = (name: keyof Pair) => {
    const middle = (figure: keyof Cost): number => median(results.map((pair) => pair[name][figure]));
    const shares = (time: keyof Cost) => results.map((pair) => pair.mirror[time] / pair[name][time]);
    const share = median(shares("seconds"));
    const netShare = median(shares("netSeconds"));
    const peakMB = Math.max(...results.map((pair) => pair[name].peakMB));
    const percent = (value: number): number => Math.round(100 * value);
    return {
      "MB/s": Math.round((1_000 * gigabytes) / middle("seconds")),
      "% of mirror": percent(share),
      "each pair": shares("seconds").map(percent).join(" "),
      "net MB/s": Math.round((1_000 * gigabytes) / middle("netSeconds")),
      "net %": percent(netShare),
      "CPU s": Number(middle("cpuSeconds").toFixed(1)),
      "peak MB": Math.round(peakMB),
      ...(name !== "mirror" && { "on target": Math.min(share, netShare) >= shareMin && peakMB < peakMBMax }),
    };
  };
  console.log(`${title}: median of ${pairs}, and the highest peak`);
  console.table({ mirror: rowOf("mirror"), backup: rowOf("backup"), restore: rowOf("restore") });
}

/** An active partition gets one record between two rounds. */
async function countRequests(partitions: number, actives: readonly number[]): Promise<void> {
  console.log(`requests with ${partitions} partitions: filling the source`);
  await using source = await startSource({ topic, partitions, records: 16 * partitions });
  await using producer = new Producer(source.connection);
  await using store = await newStore();
  const listen = `127.0.0.1:${await freePort()}`;
  const flags = ["--bootstrap", source.connection.bootstrap, "--every", "3s", "--metrics", listen, "--json"];
  await using backup = start(["backup", "run", store.url, ...flags], "pipe");
  const lines = createInterface(backup.process.stdout!)[Symbol.asyncIterator]();
  const afterRound = async (): Promise<number> => {
    const { done, value } = await lines.next();
    if (done) throw new Error("the backup has ended");
    const { level, message, checkpoint } = JSON.parse(value);
    if (level !== "info") throw new Error(`the backup reports: ${message}`);
    if (checkpoint === undefined) return await afterRound();
    const metrics = await (await fetch(`http://${listen}/metrics`)).text();
    return Number(/^ottla_backup_store_requests_total (\d+)/m.exec(metrics)![1]);
  };
  const rows: Record<string, object> = {};
  await afterRound();
  let total = await afterRound();
  for (const active of actives) {
    console.log(`  ${active} active`);
    const records = Array.from({ length: active }, (_, partition) => ({ partition, value: "new" }));
    const counts: number[] = [];
    while (counts.length < roundsCounted) {
      await producer.enqueueAll(topic, records);
      await producer.flush();
      const before = total;
      total = await afterRound();
      counts.push(total - before);
    }
    rows[`${active} active`] = {
      "each round": counts.join(" "),
      // So few rounds write no page. There is one for 32 objects, one for 32 of those, and so on.
      "per day at --every 5m": Math.round(roundsPerDay * (median(counts) + active / 31)),
    };
  }
  console.log(`Requests to the store with ${partitions} partitions, without pruning`);
  console.table(rows);
}

for (const one of cases) {
  const [gigabytes, partitions] = one.split("x").map(Number);
  await (one === "requests" ? countRequests(1_000, [0, 10, 100, 1_000]) : compare(gigabytes!, partitions!));
}
