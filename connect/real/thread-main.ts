// entry: the thread of one task.
import { parentPort, workerData } from "node:worker_threads";
import { realClientEnv } from "../../base/real/client-env.ts";
import type { OAuthBearerToken } from "../../client/core.ts";
import { redactorOf } from "../config/resolve-connector.ts";
import type { Feed } from "../connector.ts";
import { logThrough } from "../runtime/log-lines.ts";
import { failureOf, startTask } from "../runtime/start-task.ts";
import type { ConnectorTaskFailure } from "../runtime/task-host.ts";
import type { StoredSourceOffset } from "../state/offset-table.ts";
import type { RunningTask } from "../task/task.ts";
import { newMetrics } from "../task/task-metrics.ts";
import type { FromThread, ThreadData, ToThread } from "./thread-host.ts";
import { loadWorkerFacts } from "./worker-facts.ts";

const metricsMs = 1_000;

const port = parentPort!;
const { spec, worker, connection, asksForTokens, isPaused: startsPaused } = workerData as ThreadData;
const send = (message: FromThread): void => port.postMessage(message);
const calls = new Map<number, PromiseWithResolvers<readonly StoredSourceOffset[]>>();
const tokenCalls = new Map<number, PromiseWithResolvers<OAuthBearerToken>>();
const feedCalls: ((feeds: readonly Feed[]) => void)[] = [];
let nextTokenCall = 0;
const metrics = newMetrics();
let running: RunningTask | null = null;
// Commands can arrive while the modules are still loading.
let isStopped = false;
let isPaused = startsPaused;

function loadOffsets(): Promise<readonly StoredSourceOffset[]> {
  const call = calls.size;
  const waiting = Promise.withResolvers<readonly StoredSourceOffset[]>();
  calls.set(call, waiting);
  send({ kind: "offsets", call });
  return waiting.promise;
}

function loadFeeds(): Promise<readonly Feed[]> {
  send({ kind: "feeds" });
  return new Promise((resolve) => feedCalls.push(resolve));
}

function oauthBearerProvider(): Promise<OAuthBearerToken> {
  const call = nextTokenCall++;
  const waiting = Promise.withResolvers<OAuthBearerToken>();
  tokenCalls.set(call, waiting);
  send({ kind: "token", call });
  return waiting.promise.finally(() => tokenCalls.delete(call));
}

port.on("message", (message: ToThread) => {
  if (message.kind === "token") return tokenCalls.get(message.call)?.resolve(message.token);
  if (message.kind === "noToken") return tokenCalls.get(message.call)?.reject(new Error(message.reason));
  if (message.kind === "feeds") return feedCalls.shift()?.(message.feeds);
  if (message.kind === "offsets") {
    const waiting = calls.get(message.call);
    if (message.offsets === null) waiting?.reject(new Error("the worker could not read the offsets"));
    else waiting?.resolve(message.offsets);
    return;
  }
  if (message.kind === "stop") isStopped = true;
  else isPaused = message.kind === "pause";
  running?.[message.kind]();
});

async function main(): Promise<void> {
  const sasl = { mechanism: "oauthbearer", oauthBearerProvider } as const;
  const facts = await loadWorkerFacts(worker, asksForTokens ? { ...connection, sasl } : connection);
  if (isStopped) return;
  // Such as an exception in a timer of the connector. Node would pass it to the worker with its secrets.
  process.on("uncaughtException", (error) => end(failureOf(error, redactorOf(facts, spec.config))));
  const log = logThrough((level, fields, message) => send({ kind: "log", level, fields, message }));
  const events = {
    loadOffsets,
    loadFeeds,
    onRunning: () => send({ kind: "running" }),
    onTopic: (topic: string) => send({ kind: "topic", topic }),
  };
  running = startTask({ ...realClientEnv(), log }, facts, spec, events, metrics);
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
