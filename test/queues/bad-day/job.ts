// test: what the benchmark passes to its workers. A job describes its own behaviour, so one handler serves
// all scenarios and systems.
import { join } from "node:path";
import { pathToFileURL } from "node:url";

export interface Work {
  workMs?: number;
  /** A long job: it runs until the scenario creates this file in the trial's folder. */
  gate?: string;
  ignoresSignal?: boolean;
  /** The job throws after its work, until this time. */
  failsUntilMs?: number;
  /** The job throws `retryAfter` with this delay. */
  postponeMs?: number;
}

export interface Job extends Work {
  id: number;
}

/** `root` is the checkout whose client the worker loads. */
export type Address = { root: string; bootstrap: string } | { redisPort: number };

export interface WorkerSpec {
  address: Address;
  worker: number;
  folder: string;
  isBuffered: boolean;
}

/** Older checkouts have no `retryAfter`. */
export type Client = typeof import("../../../client/index.ts") & { retryAfter?: (ms: number) => unknown };

export function importFrom<Module>(root: string, path: string): Promise<Module> {
  return import(pathToFileURL(join(root, path)).href);
}

export const queueName = "jobs";
