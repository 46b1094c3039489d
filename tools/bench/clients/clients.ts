// Compares Ottla's client and its replacement for kafkajs with kafkajs and @platformatic/kafka, on one
// broker. Each client has its own process, and they take turns.
import { existsSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { bootstrapAddresses } from "../../operations/canary/wire.ts";
import { Child } from "../child.ts";
import { type Bench, compareRows, inSequence } from "../compare.ts";
import type { BenchRow } from "../measure/row.ts";
import type { BenchCluster } from "../systems/bench-cluster.ts";
import { withTopic } from "../topics.ts";
import { type ClientName, clientNames, type Place } from "./drivers.ts";

type Work =
  | { kind: "produce"; perCall: number; warmupMs: number; measureMs: number; atLeast?: number }
  | { kind: "consume"; inBatches: boolean; measureMs: number; messages: number };
export type Job = Work & Place & { client: ClientName };

export interface Tally {
  messages: number;
  /** Messages that were sent before the clock started. */
  unmeasured: number;
  seconds: number;
  cpuSeconds: number;
}

export const clientCases = {
  "send 1": "Sending one message",
  "send 100": "Sending 100 per call",
  "send 1000": "Sending 1,000 per call",
  "each message": "Consuming each message",
  "each batch": "Consuming batches",
} as const;
type Case = keyof typeof clientCases;

const peers = ["kafkajs", "@platformatic/kafka"] as const;
const shape = { partitions: 6, replicas: 1, flush: "os" };

/** Throws if a peer is missing, or if `kafkajs` is the stand-in for Ottla's replacement. */
export function peerVersions(
  folder: string = fileURLToPath(new URL(".", import.meta.url)),
): Record<(typeof peers)[number], string> {
  const versionOf = (name: string): string => {
    // Not `require.resolve`, since a package need not export its package.json. NODE_PATH is not for `import`.
    const searched = createRequire(join(folder, "index.js")).resolve.paths(name) ?? [];
    const file = searched
      .filter((modules) => folder.startsWith(dirname(modules)))
      .map((modules) => join(modules, name, "package.json"))
      .find(existsSync);
    const manifest = file === undefined ? null : JSON.parse(readFileSync(file, "utf8"));
    if (manifest !== null && !/ottla/i.test(manifest.description ?? "")) return manifest.version;
    const remedy = `npm install --no-save ${peers.join(" ")}`;
    throw new Error(`this benchmark needs the original ${name}, which is not installed; run: ${remedy}`);
  };
  return { kafkajs: versionOf("kafkajs"), "@platformatic/kafka": versionOf("@platformatic/kafka") };
}

function mainOf(isBuilt: boolean): string {
  const inClone = isBuilt ? "../../../dist/tools/bench/clients/client-main.js" : "./client-main.ts";
  return fileURLToPath(
    new URL(import.meta.url.endsWith(".ts") ? inClone : "./client-main.js", import.meta.url),
  );
}

/** The consumers read a topic of about `messages` messages. Each case begins with an unmeasured turn. */
export async function measureNodeClients(
  bench: Bench,
  cluster: BenchCluster,
  { messages, isBuilt }: { messages: number; isBuilt: boolean },
): Promise<BenchRow[]> {
  await using stack = new AsyncDisposableStack();
  const brokers = bootstrapAddresses(cluster.connection);
  const clients = clientNames.map((name) => {
    const child = stack.use(Child.fork<Tally>(`the process of ${name}`, mainOf(isBuilt)));
    const run = (topic: string, work: Work): Promise<Tally> => {
      child.send({ ...work, client: name, brokers, topic } satisfies Job);
      return child.next((message): message is Tally => "messages" in message);
    };
    return { name, run };
  });
  type Client = (typeof clients)[number];
  const compared = async (
    key: Case,
    sides: readonly Client[],
    run: (client: Client, measureMs: number) => Promise<Tally>,
  ): Promise<BenchRow[]> => {
    for (const client of bench.warmupMs > 0 ? sides : []) {
      bench.warming(`${client.name} warms up: ${clientCases[key]}`);
      await run(client, bench.warmupMs);
    }
    const head = { name: `${clientCases[key]} (${cluster.name})`, unit: "messages/s", flush: shape.flush };
    return await compareRows(bench, sides, { [key]: head }, async (client) => {
      const { messages: count, seconds, cpuSeconds } = await run(client, bench.measureMs);
      return { [key]: { value: count / seconds, also: { "client CPU µs": (cpuSeconds * 1e6) / count } } };
    });
  };
  const sending = await inSequence([1, 100, 1_000] as const, (perCall) =>
    compared(`send ${perCall}`, clients, (client, measureMs) =>
      withTopic(cluster, shape, async (topic, admin) => {
        const tally = await client.run(topic, {
          kind: "produce",
          perCall,
          warmupMs: measureMs / 5,
          measureMs,
        });
        const ends = await admin.listOffsets({ topic, at: "latest" });
        const stored = ends.reduce((sum, { offset }) => sum + offset, 0);
        const sent = tally.messages + tally.unmeasured;
        if (stored !== sent) throw new Error(`${sent} messages were acknowledged, but ${stored} are stored`);
        return tally;
      }),
    ),
  );
  const consuming = await withTopic(cluster, shape, async (topic) => {
    const fill = { kind: "produce", perCall: 1_000, warmupMs: 0, measureMs: 0, atLeast: messages } as const;
    const filled = await clients[0]!.run(topic, fill);
    const work = { kind: "consume", messages: filled.messages + filled.unmeasured } as const;
    return await inSequence([false, true], (inBatches) =>
      compared(
        inBatches ? "each batch" : "each message",
        // @platformatic/kafka delivers only single messages.
        clients.filter(({ name }) => !inBatches || name !== "@platformatic/kafka"),
        (client, measureMs) => client.run(topic, { ...work, inBatches, measureMs }),
      ),
    );
  });
  return [...sending, ...consuming];
}
