// adapter: runs each task in its own thread with its own client, so that no task can block another and one
// that hangs can be terminated.

import { Worker } from "node:worker_threads";
import type { ClientEnv } from "../../base/ports/env.ts";
import type { LogFields } from "../../base/ports/log.ts";
import type { ConnectionConfig, OAuthBearerToken } from "../../client/core.ts";
import { fullMessage } from "../errors.ts";
import type { Config } from "../options.ts";
import type {
  ConnectorTaskFailure,
  HostedTask,
  TaskEvents,
  TaskHost,
  TaskSpec,
} from "../runtime/task-host.ts";
import { TaskMetrics } from "../task/task-metrics.ts";

/** The calls that a thread can make to its worker. */
export interface WorkerCalls extends Omit<TaskEvents, `on${string}`> {
  readonly loadToken: () => Promise<OAuthBearerToken>;
}

export type ToThread =
  | { readonly kind: "pause" | "resume" | "stop" }
  | { readonly kind: "response"; readonly id: number; readonly value?: unknown; readonly error?: string };

export type FromThread =
  | { readonly kind: "running" }
  | { readonly kind: "call"; readonly id: number; readonly name: keyof WorkerCalls; readonly args: unknown[] }
  | { readonly kind: "topic"; readonly topic: string }
  | { readonly kind: "metrics"; readonly metrics: TaskMetrics }
  | {
      readonly kind: "log";
      readonly level: "debug" | "info" | "warn" | "error";
      readonly fields: LogFields;
      readonly message: string;
    }
  | { readonly kind: "end"; readonly failure: ConnectorTaskFailure | null };

export interface ThreadData {
  readonly spec: TaskSpec;
  readonly worker: Config;
  readonly connection: ConnectionConfig;
  /** True if the connection's `sasl` is left out, because its token provider can only run in the worker. */
  readonly usesTokenProvider: boolean;
  readonly isPaused: boolean;
}

const isSource = import.meta.url.endsWith(".ts");
const threadMain = new URL(isSource ? "./thread-main.ts" : "./thread-main.js", import.meta.url);

export interface ThreadHostOptions {
  readonly env: ClientEnv;
  readonly worker: Config;
  /** Copied to each thread, so the only function in it may be `sasl.oauthBearerProvider`. */
  readonly connection: ConnectionConfig;
  /** How long a task may take to stop before its thread is terminated. */
  readonly stopMs: number;
}

export class ThreadHost implements TaskHost {
  readonly #options: ThreadHostOptions;

  constructor(options: ThreadHostOptions) {
    this.#options = options;
  }

  start(spec: TaskSpec, isPaused: boolean, events: TaskEvents): HostedTask {
    const { env, worker, connection, stopMs } = this.#options;
    const metrics = new TaskMetrics();
    const { sasl } = connection;
    const provide = sasl && "oauthBearerProvider" in sasl ? sasl.oauthBearerProvider : undefined;
    const usesTokenProvider = provide !== undefined;
    const copied = usesTokenProvider ? { ...connection, sasl: null } : connection;
    const workerData: ThreadData = { spec, worker, connection: copied, usesTokenProvider, isPaused };
    const execArgv = process.sourceMapsEnabled ? ["--enable-source-maps"] : [];
    const thread = new Worker(threadMain, { workerData, execArgv });
    const send = (message: ToThread): void => thread.postMessage(message);
    const loadToken = async (): Promise<OAuthBearerToken> => {
      const { value, extensions } = await provide!();
      return { value, extensions };
    };
    const calls: WorkerCalls = { ...events, loadToken };
    const respond = async (id: number, name: keyof WorkerCalls, args: unknown[]): Promise<void> => {
      try {
        send({ kind: "response", id, value: await Reflect.apply(calls[name], calls, args) });
      } catch (error) {
        send({ kind: "response", id, error: fullMessage(error) });
      }
    };
    const { promise: exited, resolve: exit } = Promise.withResolvers<void>();
    let hasEnded = false;
    const end = (failure: ConnectorTaskFailure | null): void => {
      if (hasEnded) return;
      hasEnded = true;
      events.onEnd(failure);
    };
    const fail = (message: string, stack = message): void =>
      end({ message, stack, isConfig: false, place: null });
    thread.on("message", (message: FromThread) => {
      if (message.kind === "running") events.onRunning();
      else if (message.kind === "topic") events.onTopic(message.topic);
      else if (message.kind === "metrics") Object.assign(metrics, message.metrics);
      else if (message.kind === "log") env.log[message.level](message.fields, message.message);
      else if (message.kind === "end") end(message.failure);
      else void respond(message.id, message.name, message.args);
    });
    // The thread reports uncaught errors itself. These are failures to start, or a lack of memory.
    thread.on("error", (error: Error) => fail(error.message, error.stack));
    thread.on("exit", (code) => {
      fail(`the task's thread exited with code ${code}`);
      exit();
    });
    return {
      metrics,
      pause: () => send({ kind: "pause" }),
      resume: () => send({ kind: "resume" }),
      stop: async () => {
        send({ kind: "stop" });
        const timer = setTimeout(() => void thread.terminate(), stopMs);
        await exited;
        clearTimeout(timer);
      },
    };
  }
}
