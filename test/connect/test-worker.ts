// test: a worker whose tasks run in this thread, with the calls that tests of the runtime need.
import { expect } from "vitest";
import { realClientEnv } from "../../base/real/client-env.ts";
import type { Connector } from "../../connect/connector.ts";
import { logThrough } from "../../connect/runtime/log-lines.ts";
import type { StoredFlag } from "../../connect/state/flag-table.ts";
import { ConnectWorker, type WorkerConnectionOptions } from "../../connect/worker.ts";
import type { Cluster } from "../../testing/index.ts";

type Settings = Readonly<Record<string, string | number | boolean>>;

export interface ShownStatus {
  readonly state: string;
  readonly worker_id: string;
  readonly trace?: string;
  readonly warnings?: readonly string[];
  readonly last_progress?: string;
}

export type ShownFlag = Required<Pick<StoredFlag, "id" | "problem" | "repair" | "dismiss" | "since">>;

export class TestWorker implements AsyncDisposable {
  readonly worker: ConnectWorker;

  private constructor(worker: ConnectWorker) {
    this.worker = worker;
  }

  static async start(
    { bootstrap }: Cluster,
    connectors: Readonly<Record<string, Connector>>,
    settings: Settings = {},
    connection: WorkerConnectionOptions = {},
  ): Promise<TestWorker> {
    const common = { "bootstrap.servers": bootstrap, listeners: "http://127.0.0.1:0" };
    const env = realClientEnv({ logLevel: "error" });
    // Unlike the real log, this one applies its level to audit events too.
    const log = logThrough((level, fields, message) => env.log[level](fields, message));
    const worker = await ConnectWorker.start({
      settings: { ...common, "offset.storage.partitions": 1, "offset.flush.interval.ms": 50, ...settings },
      connection,
      tasks: "here",
      connectors,
      env: { ...env, log },
    });
    return new TestWorker(worker);
  }

  async request<T>(method: string, path: string, body?: unknown): Promise<T> {
    const headers = { "content-type": "application/json" };
    const init = { method, headers, ...(body === undefined ? {} : { body: JSON.stringify(body) }) };
    const response = await fetch(this.worker.localUrl + path, init);
    const text = await response.text();
    if (!response.ok) throw new Error((JSON.parse(text) as { message: string }).message);
    return (text === "" ? null : JSON.parse(text)) as T;
  }

  /** The connector's class defaults to its name. */
  async put(name: string, config: Settings): Promise<void> {
    await this.request("PUT", `/connectors/${name}/config`, { "connector.class": name, ...config });
  }

  /** Resolves when its tasks have ended. */
  async stop(name: string): Promise<void> {
    await this.request("PUT", `/connectors/${name}/stop`);
    expect(await this.worker.herder.untilStopped(name, 30_000)).toBe(true);
  }

  async tasks(name: string): Promise<readonly ShownStatus[]> {
    return (await this.request<{ tasks: ShownStatus[] }>("GET", `/connectors/${name}/status`)).tasks;
  }

  /** The first task's state and the first line of its trace. */
  async state(name: string): Promise<string> {
    const [task] = await this.tasks(name);
    return [task?.state, task?.trace?.split("\n")[0]].filter((text) => text !== undefined).join(": ");
  }

  async flags(name: string): Promise<readonly ShownFlag[]> {
    return (await this.request<{ flags?: ShownFlag[] }>("GET", `/connectors/${name}/status`)).flags ?? [];
  }

  async offsets(name: string): Promise<unknown[]> {
    const { offsets } = await this.request<{ offsets: { offset: unknown }[] }>(
      "GET",
      `/connectors/${name}/offsets`,
    );
    return offsets.map(({ offset }) => offset);
  }

  async log(name: string): Promise<string> {
    const lines = await this.request<{ message: string }[]>("GET", `/ottla/logs?connector=${name}`);
    return lines.map(({ message }) => message).join("\n");
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.worker.close();
  }
}

/** The committed records of a topic, or none if it does not exist. */
export async function recordsOf(cluster: Cluster, topic: string) {
  await using admin = cluster.admin();
  if (!(await admin.listTopics()).some(({ name }) => name === topic)) return [];
  await using consumer = cluster.consumer({ isolation: "readCommitted" });
  await consumer.assign([{ topic }]);
  return await Array.fromAsync(consumer.readToEnd());
}

export async function valuesOf(cluster: Cluster, topic: string): Promise<unknown[]> {
  return (await recordsOf(cluster, topic)).map(({ value }) => JSON.parse(String(value)));
}

export function untilAborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    signal.addEventListener("abort", () => resolve());
  });
}
