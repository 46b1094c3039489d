// entry: the thread of one task.
import { parentPort, workerData } from "node:worker_threads";
import type { Log, LogFields } from "../../base/ports/log.ts";
import { realClientEnv } from "../../base/real/client-env.ts";
import { failureOf, startTask } from "../runtime/start-task.ts";
import type { StoredSourceOffset } from "../state/offset-table.ts";
import type { RunningTask } from "../task/task.ts";
import { newMetrics } from "../task/task-metrics.ts";
import type { FromThread, ThreadData, ToThread } from "./thread-host.ts";
import { loadWorkerFacts } from "./worker-facts.ts";

const metricsMs = 1_000;

const port = parentPort!;
const { spec, worker, isPaused } = workerData as ThreadData;
const send = (message: FromThread): void => port.postMessage(message);
const calls = new Map<number, PromiseWithResolvers<readonly StoredSourceOffset[]>>();
const metrics = newMetrics();
let running: RunningTask | null = null;
let isStopped = false;

function logWith(own: LogFields): Log {
  const write =
    (level: "debug" | "info" | "warn" | "error") =>
    (fields: LogFields, message: string): void =>
      send({ kind: "log", level, fields: { ...own, ...fields }, message });
  return {
    debug: () => {},
    info: write("info"),
    warn: write("warn"),
    error: write("error"),
    child: (fields) => logWith({ ...own, ...fields }),
  };
}

function loadOffsets(): Promise<readonly StoredSourceOffset[]> {
  const call = calls.size;
  const waiting = Promise.withResolvers<readonly StoredSourceOffset[]>();
  calls.set(call, waiting);
  send({ kind: "offsets", call });
  return waiting.promise;
}

port.on("message", (message: ToThread) => {
  if (message.kind === "offsets") {
    const waiting = calls.get(message.call);
    if (message.offsets === null) waiting?.reject(new Error("the worker could not read the offsets"));
    else waiting?.resolve(message.offsets);
    return;
  }
  if (message.kind === "stop") isStopped = true;
  running?.[message.kind]();
});

async function main(): Promise<void> {
  const facts = await loadWorkerFacts(worker);
  if (isStopped) return;
  const env = { ...realClientEnv(), log: logWith({ connector: spec.connector, task: spec.task }) };
  const events = {
    loadOffsets,
    onRunning: () => send({ kind: "running" }),
    onTopic: (topic: string) => send({ kind: "topic", topic }),
  };
  running = startTask(env, facts, spec, events, metrics);
  if (isPaused) running.pause();
  await running.ended;
}

const timer = setInterval(() => send({ kind: "metrics", metrics }), metricsMs);
let failure: FromThread & { kind: "end" } = { kind: "end", failure: null };
try {
  await main();
} catch (error) {
  failure = { kind: "end", failure: failureOf(error) };
}
clearInterval(timer);
send({ kind: "metrics", metrics });
send(failure);
// What a connector has left open would keep the thread.
process.exit(0);
