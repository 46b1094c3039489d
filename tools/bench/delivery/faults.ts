// The faults of the delivery benchmark. They act on processes, so both systems get the same ones.
import { execFileSync } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { BenchCluster } from "../systems/bench-cluster.ts";
import type { Application } from "./application.ts";

export interface Scene {
  cluster: BenchCluster;
  applications: readonly Application[];
  /** The one that `slowDiskEnvironment` was given. */
  folder: string;
}

type Repair = () => unknown;

export interface Fault {
  label: string;
  /** A lasting state is judged by the median delay, and a sudden failure by the longest. */
  figure: "median" | "longest";
  hitsBroker: boolean;
  cause(scene: Scene, brokerId: number): Promise<Repair | undefined>;
}

/** What brokers need for the slow disk. Compiles into `folder`. */
export function slowDiskEnvironment(folder: string): Record<string, string> {
  const library = join(folder, "slow-disk.so");
  execFileSync("cc", ["-shared", "-fPIC", "-o", library, join(import.meta.dirname, "slow-disk.c")]);
  return { LD_PRELOAD: library, SLOW_DISK_PIDS: folder };
}

function signal(cluster: BenchCluster, id: number, name: NodeJS.Signals): void {
  const pid = cluster.pids().get(id);
  if (pid !== undefined) process.kill(pid, name);
}

async function slowDisk({ cluster, folder }: Scene, id: number): Promise<Repair> {
  const marker = join(folder, String(cluster.pids().get(id)));
  writeFileSync(marker, "");
  return () => rmSync(marker);
}

/** The broker also continues if the benchmark is interrupted, so that it can be shut down. */
async function freeze({ cluster }: Scene, id: number): Promise<Repair> {
  const resume = (): void => {
    process.off("exit", resume);
    signal(cluster, id, "SIGCONT");
  };
  process.prependListener("exit", resume);
  signal(cluster, id, "SIGSTOP");
  return resume;
}

/** The broker runs for 50 ms of each second. */
async function slowBroker(scene: Scene, id: number): Promise<Repair> {
  const resume = await freeze(scene, id);
  let ticks = 0;
  const timer = setInterval(() => signal(scene.cluster, id, ++ticks % 20 === 0 ? "SIGCONT" : "SIGSTOP"), 50);
  return () => {
    clearInterval(timer);
    resume();
  };
}

async function crash({ cluster }: Scene, id: number): Promise<Repair> {
  await cluster.kill(id);
  return () => cluster.revive(id);
}

async function killMembers({ applications }: Scene): Promise<undefined> {
  await Promise.all(applications.map((one) => one.killMember()));
}

/** In the order in which they run. Restarted brokers are cold, and the killed consumers stay away. */
export const faults: Readonly<Record<string, Fault>> = {
  calm: { label: "Calm", figure: "median", hitsBroker: false, cause: async () => undefined },
  "slow-disk": { label: "Slow disk", figure: "median", hitsBroker: true, cause: slowDisk },
  "slow-broker": { label: "Slow broker", figure: "median", hitsBroker: true, cause: slowBroker },
  vanish: { label: "Broker vanishes", figure: "longest", hitsBroker: true, cause: freeze },
  crash: { label: "Broker crashes", figure: "longest", hitsBroker: true, cause: crash },
  consumer: { label: "Consumer crashes", figure: "longest", hitsBroker: false, cause: killMembers },
};
