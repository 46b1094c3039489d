// adapter: compares Ottla with bare programs on the same machine, under the same load and in the same run:
// appending over plain TCP, and appending with replication over plain TCP and over grpc-js.
import { type ChildProcess, fork } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type Bench, type BenchSide, compareSides } from "../compare.ts";
import type { BenchRow } from "../measure/row.ts";
import { nameOf, type ProduceShape, produceOnce, produceTo, throughput, unitOf } from "../produce.ts";
import type { BenchCluster } from "../systems/bench-cluster.ts";
import type { BareMember, BareNews, BareOrder, BareTransport } from "./bare-frames.ts";

const topic = "ceiling";

export function measureCeilings(
  bench: Bench,
  ottla: BenchCluster,
  shape: ProduceShape,
  data: string,
): Promise<BenchRow[]> {
  const { batch, flush, replicas: processes, partitions } = shape;
  const head = { name: `ceilings: ${nameOf(shape)}`, unit: unitOf(batch), flush, isLowerBetter: false };
  const bare = (name: "bare TCP" | "bare gRPC", transport: BareTransport): BenchSide<"row"> => ({
    name,
    measure: () =>
      withBare({ transport, processes, partitions, topic, data }, async (cluster) => ({
        row: throughput(await produceTo(bench, cluster, topic, shape), batch),
      })),
  });
  const sides: BenchSide<"row">[] = [
    {
      name: "ottla",
      measure: async () => ({ row: throughput(await produceOnce(bench, ottla, shape), batch) }),
    },
    bare("bare TCP", "tcp"),
    ...(processes > 1 ? [bare("bare gRPC", "grpc")] : []),
  ];
  return compareSides(bench, { row: head }, sides);
}

/** The package contains JavaScript instead of the TypeScript sources. */
const main = fileURLToPath(
  new URL(`./bare-main.${import.meta.url.endsWith(".ts") ? "ts" : "js"}`, import.meta.url),
);

type BareCluster = Pick<BenchCluster, "connection" | "pids">;

async function withBare<Result>(
  options: { transport: BareTransport; processes: number; partitions: number; topic: string; data: string },
  work: (cluster: BareCluster) => Promise<Result>,
): Promise<Result> {
  const { data, processes, ...shape } = options;
  const path = mkdtempSync(join(data, "ceiling-"));
  const children = Array.from({ length: processes }, () =>
    fork(main, { stdio: ["ignore", "inherit", "inherit", "ipc"] }),
  );
  try {
    const members = await Promise.all(
      children.map(async (child, place): Promise<BareMember> => {
        const folder = join(path, String(place));
        mkdirSync(folder);
        const listening = received(child, "listening");
        child.send({ spec: { ...shape, processes, place, folder } } satisfies BareOrder);
        return (await listening).listening;
      }),
    );
    await Promise.all(
      children.map(async (child) => {
        const ready = received(child, "isReady");
        child.send({ members } satisfies BareOrder);
        await ready;
      }),
    );
    return await work({
      connection: { bootstrap: members.map(({ clientPort }) => `127.0.0.1:${clientPort}`).join(",") },
      pids: () => new Map(children.map(({ pid }, place) => [place, pid ?? 0])),
    });
  } finally {
    await Promise.all(children.map(ended));
    rmSync(path, { recursive: true, force: true });
  }
}

type NewsWith<Key extends string> = Extract<BareNews, Record<Key, unknown>>;

function received<Key extends "listening" | "isReady">(
  child: ChildProcess,
  key: Key,
): Promise<NewsWith<Key>> {
  return new Promise((resolve, reject) => {
    child.on("message", (message: BareNews) => {
      if (key in message) resolve(message as NewsWith<Key>);
    });
    child.once("exit", (code) => reject(new Error(`a process of the bare program exited with ${code}`)));
  });
}

function ended(child: ChildProcess): Promise<void> {
  return new Promise((resolve) => {
    if (child.exitCode !== null || child.signalCode !== null) return resolve();
    child.once("exit", () => resolve());
    child.kill("SIGKILL");
  });
}
