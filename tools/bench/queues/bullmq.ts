// Loads BullMQ, which only the benchmark needs and the packages do not depend on.
import { spawnSync } from "node:child_process";
import type { EventEmitter } from "node:events";
import { createRequire } from "node:module";

export interface BullJob {
  data: { id: number };
}

type Closable = EventEmitter & { close(): Promise<void> };
type Queue = Closable & { addBulk(jobs: object[]): Promise<unknown> };

interface BullMq {
  Queue: new (name: string, options: object) => Queue;
  Worker: new (name: string, handler: (job: BullJob) => Promise<void>, options: object) => Closable;
}

const load = createRequire(import.meta.url);

export const bullMq = (): BullMq => load("bullmq");

/** What has to be installed first, or null. */
export function missingForBullMq(): string | null {
  try {
    for (const name of ["bullmq", "ioredis"]) load.resolve(name);
  } catch {
    return "BullMQ (npm install --no-save bullmq ioredis)";
  }
  return spawnSync("redis-server", ["--version"]).status === 0
    ? null
    : "Redis (apt-get install redis-server)";
}
