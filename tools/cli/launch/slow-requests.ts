// How other processes slow down a broker of a running `ottla dev`. They put a request into its folder, and
// the launcher, which alone has a channel to the brokers, applies it and removes the file.
import { randomUUID } from "node:crypto";
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pause } from "../../../base/real/pause.ts";
import type { Slowness } from "../../../services/faults/slowness.ts";
import { ClusterFailure } from "../usage-error.ts";
import { type BrokerEntry, findBroker, runningBroker } from "./cluster-folder.ts";

export interface SlowRequest {
  readonly id: number;
  /** The request does not apply to a later process of the broker. */
  readonly pid: number;
  readonly change: Partial<Slowness>;
  /** The broker returns to full speed when this process ends. */
  readonly ownerPid?: number | undefined;
}

const suffix = ".slow-request";
const timeoutMs = 10_000;

/** Resolves when the launcher has passed the change on. A slow broker reads it within a second. */
export async function slowBroker(
  path: string,
  id: number,
  change: Partial<Slowness>,
  ownerPid?: number,
): Promise<BrokerEntry> {
  const { pid } = runningBroker(path, id);
  const file = join(path, randomUUID() + suffix);
  writeFileSync(`${file}.new`, JSON.stringify({ id, pid, change, ownerPid } satisfies SlowRequest));
  renameSync(`${file}.new`, file);
  const deadline = performance.now() + timeoutMs;
  while (existsSync(file)) {
    if (performance.now() > deadline) {
      rmSync(file, { force: true });
      throw new ClusterFailure(
        `ottla dev has not changed the speed of broker ${id} after ${timeoutMs / 1_000} s; ` +
          "if it is older than 0.6, restart it with this version",
      );
    }
    await pause(20);
  }
  const broker = findBroker(path, id);
  if (broker.pid !== pid) throw new ClusterFailure(`broker ${id} ended before its speed was changed`);
  return broker;
}

/** For the launcher. */
export function serveSlowRequests(path: string, apply: (request: SlowRequest) => void): void {
  if (!existsSync(path)) return;
  for (const name of readdirSync(path).filter((one) => one.endsWith(suffix))) {
    const file = join(path, name);
    const request = readRequest(file);
    if (request !== null) apply(request);
    rmSync(file, { force: true });
  }
}

function readRequest(file: string): SlowRequest | null {
  try {
    return JSON.parse(readFileSync(file, "utf8"));
  } catch {
    // Its sender has withdrawn it, or a power cut left it empty.
    return null;
  }
}
