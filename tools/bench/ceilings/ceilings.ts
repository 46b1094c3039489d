// Compares Ottla with bare programs on the same machine, under the same load and in the same run:
// appending over plain TCP, and appending with replication over plain TCP and over grpc-js.
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Child, scratchFolder } from "../child.ts";
import { type Bench, compare } from "../compare.ts";
import type { LoadResult } from "../load/load-spec.ts";
import type { BenchRow } from "../measure/row.ts";
import { type ProduceShape, produceOnce, produceTo, throughput, throughputHead } from "../produce.ts";
import type { BenchCluster } from "../systems/bench-cluster.ts";
import type { BareCommand, BareEvent, BareTransport } from "./bare-frames.ts";

const topic = "ceiling";

export function measureCeilings(
  bench: Bench,
  ottla: BenchCluster,
  shape: ProduceShape,
  data: string,
): Promise<BenchRow[]> {
  const all = [
    { name: "ottla", run: () => produceOnce(bench, ottla, shape) },
    { name: "bare TCP", run: () => produceToBare(bench, "tcp", shape, data) },
    { name: "bare gRPC", run: () => produceToBare(bench, "grpc", shape, data) },
  ] as const;
  // gRPC is only used for replication.
  const sides = all.slice(0, shape.replicas > 1 ? 3 : 2);
  return compare(bench, sides, throughputHead(shape, "ceilings: "), async ({ run }) =>
    throughput(await run(), shape.batch),
  );
}

/** The package contains JavaScript instead of the TypeScript sources. */
const main = fileURLToPath(
  new URL(`./bare-main.${import.meta.url.endsWith(".ts") ? "ts" : "js"}`, import.meta.url),
);

async function produceToBare(
  bench: Bench,
  transport: BareTransport,
  shape: ProduceShape,
  data: string,
): Promise<LoadResult> {
  const { replicas: processes, partitions } = shape;
  await using stack = new AsyncDisposableStack();
  const { path } = stack.use(scratchFolder(data, "ceiling-"));
  const children = Array.from({ length: processes }, () =>
    stack.use(Child.fork<BareEvent>("a bare program", main)),
  );
  const members = await Promise.all(
    children.map(async (child, place) => {
      const folder = join(path, String(place));
      mkdirSync(folder);
      child.send({ spec: { transport, topic, partitions, processes, place, folder } } satisfies BareCommand);
      return (await child.next((event) => "listening" in event)).listening;
    }),
  );
  for (const child of children) child.send({ members } satisfies BareCommand);
  await Promise.all(children.map((child) => child.next((event) => "isReady" in event)));
  const connection = { bootstrap: members.map(({ clientPort }) => `127.0.0.1:${clientPort}`).join(",") };
  const pids = new Map(children.map((child, place) => [place, child.process.pid!]));
  return await produceTo(bench, { connection, pids: () => pids }, topic, shape);
}
