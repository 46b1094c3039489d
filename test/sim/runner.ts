// test: runs seeds in child processes, some of them in parallel, and collects their outcomes. If a child
// dies, or hangs because its virtual time stands still, that is the outcome of its current seed.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import type { FailureKind } from "./invariants.ts";
import type { Outcome } from "./outcome.ts";

const chunkSeeds = 10;
/**
 * The real time, in ms, that one second of virtual time may take: thousands of times more than it needs. A
 * whole seed has no limit, because its duration depends on the machine and its load.
 */
const secondTimeoutMs = 120_000;

interface RunnerOptions {
  seeds: readonly string[];
  jobs: number;
  /** Path of child.ts in another tree, which has a planted bug. */
  child?: string;
  onOutcome?: (outcome: Outcome) => void;
  secondTimeoutMs?: number;
  /** Ends the run: kills the processes, whose seeds then have no outcome. */
  signal?: AbortSignal;
}

/**
 * With this cache loading takes a third of the time. Code of another tree is not cached, since it is run
 * once only.
 */
const compiled = join(tmpdir(), "node-compile-cache");

const childPath = fileURLToPath(new URL("child.ts", import.meta.url));

export async function runSeeds(options: RunnerOptions): Promise<Outcome[]> {
  const outcomes: Outcome[] = [];
  const waiting = [...options.seeds];
  const worker = async (): Promise<void> => {
    while (waiting.length > 0 && !options.signal?.aborted) {
      // Chunks shrink towards the end, so that no process is left alone with several long seeds.
      let chunk = waiting.splice(
        0,
        Math.max(1, Math.min(chunkSeeds, Math.ceil(waiting.length / (2 * options.jobs - 1)))),
      );
      while (chunk.length > 0 && !options.signal?.aborted) {
        const done = await runChunk(chunk, options);
        outcomes.push(...done);
        chunk = chunk.slice(done.length);
      }
    }
  };
  await Promise.all(Array.from({ length: Math.max(1, options.jobs) }, worker));
  return outcomes;
}

/** Returns at least one outcome, unless the run is ended; fewer than there are seeds if the child died. */
function runChunk(seeds: readonly string[], options: RunnerOptions): Promise<Outcome[]> {
  return new Promise((resolve) => {
    const child = spawn(process.execPath, [options.child ?? childPath, "run", ...seeds], {
      stdio: ["ignore", "pipe", "pipe"],
      env: options.child === undefined ? { ...process.env, NODE_COMPILE_CACHE: compiled } : process.env,
    });
    const outcomes: Outcome[] = [];
    let errors = "";
    let isHanging = false;
    const hang = (): void => {
      isHanging = true;
      child.kill("SIGKILL");
    };
    const timeoutMs = options.secondTimeoutMs ?? secondTimeoutMs;
    const timer = setTimeout(hang, timeoutMs);
    const end = (): boolean => child.kill("SIGKILL");
    options.signal?.addEventListener("abort", end);
    child.stderr.on("data", (chunk: Buffer) => {
      errors = `${errors}${chunk}`.slice(-4_000);
    });
    createInterface({ input: child.stdout }).on("line", (line) => {
      timer.refresh();
      if (line === "") return;
      const outcome = JSON.parse(line) as Outcome;
      outcomes.push(outcome);
      options.onOutcome?.(outcome);
    });
    child.on("close", (code) => {
      clearTimeout(timer);
      options.signal?.removeEventListener("abort", end);
      const seed = seeds[outcomes.length];
      if (seed !== undefined && !options.signal?.aborted) {
        const died = isHanging
          ? `virtual time stood still for ${timeoutMs} ms of real time`
          : `exit code ${code}\n${errors}`;
        const outcome = lostOutcome(seed, isHanging ? "stuck" : "crash", died);
        outcomes.push(outcome);
        options.onOutcome?.(outcome);
      }
      resolve(outcomes);
    });
  });
}

function lostOutcome(seed: string, kind: FailureKind, message: string): Outcome {
  const invariant = "node: no process ends by itself";
  const failure = {
    kind,
    invariant,
    message: `the simulation died: ${message}`,
    phase: "",
    timeMs: 0,
    log: "",
  } as const;
  return { seed, failure, trace: "", virtualMs: 0, counts: {}, checks: {} };
}

/** Returns the exit code of the child process. */
export async function traceSeed(seed: string): Promise<number> {
  const child = spawn(process.execPath, [childPath, "trace", seed], { stdio: "inherit" });
  const [code] = (await once(child, "close")) as [number | null];
  return code ?? 1;
}
