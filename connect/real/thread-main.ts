// entry: the thread of one task.

import { parentPort, workerData } from "node:worker_threads";
import { realClientEnv } from "../../base/real/client-env.ts";
import { trustLogin } from "../../client/shells.ts";
import { redactorOf } from "../config/resolve-connector.ts";
import { logThrough } from "../runtime/log-lines.ts";
import { failureOf, startTask } from "../runtime/start-task.ts";
import type { ConnectorTaskFailure } from "../runtime/task-host.ts";
import type { RunningTask } from "../task/task.ts";
import { TaskMetrics } from "../task/task-metrics.ts";
import type { FromThread, ThreadData, ToThread, WorkerCalls } from "./thread-host.ts";
import { loadWorkerContext } from "./worker-context.ts";

const metricsMs = 1_000;

const port = parentPort!;
const { spec, worker, connection, usesTokenProvider, isPaused: startsPaused } = workerData as ThreadData;
const send = (message: FromThread): void => port.postMessage(message);
const calls = new Map<number, PromiseWithResolvers<unknown>>();
let nextCall = 0;
const metrics = new TaskMetrics();
let running: RunningTask | null = null;
// Commands can arrive while the modules are still loading.
let isStopped = false;
let isPaused = startsPaused;

/** Returns a function that runs in the worker. */
function remote<Name extends keyof WorkerCalls>(name: Name): WorkerCalls[Name] {
  const call = (...args: unknown[]): Promise<unknown> => {
    const id = nextCall++;
    const waiting = Promise.withResolvers<unknown>();
    calls.set(id, waiting);
    send({ kind: "call", id, name, args });
    return waiting.promise.finally(() => calls.delete(id));
  };
  return call as WorkerCalls[Name];
}

port.on("message", (message: ToThread) => {
  if (message.kind === "response") {
    const { resolve, reject } = calls.get(message.id)!;
    return message.error === undefined ? resolve(message.value) : reject(new Error(message.error));
  }
  if (message.kind === "stop") isStopped = true;
  else isPaused = message.kind === "pause";
  running?.[message.kind]();
});

async function main(): Promise<void> {
  const sasl = { mechanism: "oauthbearer", oauthBearerProvider: remote("loadToken") } as const;
  const own = usesTokenProvider ? { ...connection, sasl } : connection;
  // The worker has logged in with it, so a task that starts during an outage of its source waits.
  if (own.sasl) trustLogin(own.sasl);
  const context = await loadWorkerContext(worker, own);
  if (isStopped) return;
  // Such as an exception in a timer of the connector. Node would pass it to the worker with its secrets.
  process.on("uncaughtException", (error) => end(failureOf(error, redactorOf(context, spec.config))));
  const log = logThrough((level, fields, message) => send({ kind: "log", level, fields, message }));
  const events = {
    loadOffsets: remote("loadOffsets"),
    loadFeeds: remote("loadFeeds"),
    loadOtherWriters: remote("loadOtherWriters"),
    loadFlags: remote("loadFlags"),
    storeFlag: remote("storeFlag"),
    onRunning: () => send({ kind: "running" }),
    onTopic: (topic: string) => send({ kind: "topic", topic }),
  };
  running = startTask({ ...realClientEnv(), log }, context, spec, events, metrics);
  if (isPaused) running.pause();
  await running.ended;
}

function end(failure: ConnectorTaskFailure | null): void {
  send({ kind: "metrics", metrics });
  send({ kind: "end", failure });
  // Anything that the connector left open would keep the thread alive.
  process.exit(0);
}

setInterval(() => send({ kind: "metrics", metrics }), metricsMs);
end(await main().then(() => null, failureOf));
