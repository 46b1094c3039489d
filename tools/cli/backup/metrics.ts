// The metrics of a running backup. It serves them itself, because it has no right to write to the cluster.
import { InvalidArgumentError } from "commander";
import { messageOf } from "../../../base/message-of.ts";
import type { Counter } from "../../../base/ports/metrics.ts";
import type { ObjectStore } from "../../../base/ports/object-store.ts";
import { type HttpListener, listenHttp } from "../../../base/real/http-server.ts";
import { realMetrics } from "../../../base/real/metrics.ts";
import type { Checkpoint } from "../../operations/backup/checkpoint.ts";

export interface ListenAddress {
  readonly host: string;
  readonly port: number;
}

/** Parses HOST:PORT, or :PORT for all interfaces. */
export function listenAddress(text: string): ListenAddress {
  const [, host, port] = /^(.*):(\d{1,5})$/.exec(text) ?? [];
  if (port === undefined || Number(port) > 65_535)
    throw new InvalidArgumentError("it should be HOST:PORT or :PORT.");
  return { host: host || "0.0.0.0", port: Number(port) };
}

export class BackupMetrics {
  /** The steps that failed when they last ran. */
  readonly failing = new Set<"round" | "pruning">();
  newest: () => Checkpoint | null = () => null;
  readonly #metrics = realMetrics({ withProcess: false });
  readonly #requests: Counter;
  readonly #written: Counter;

  constructor(intervalMs: number) {
    const metrics = this.#metrics;
    const startMs = Date.now();
    const gauge = (name: string, help: string, read: () => number): void =>
      metrics.observed(name, help, [], () => [{ labels: {}, value: read() }]);
    gauge(
      "ottla_backup_checkpoint_age_seconds",
      "Age of the newest checkpoint, or of the process while it knows none",
      () => (Date.now() - (this.newest()?.takenMs ?? startMs)) / 1_000,
    );
    gauge("ottla_backup_interval_seconds", "Time between checkpoints", () => intervalMs / 1_000);
    gauge(
      "ottla_backup_problems",
      "Problems of the newest checkpoint, plus failures of the last round and pruning",
      () => (this.newest()?.problems.length ?? 0) + this.failing.size,
    );
    this.#requests = metrics.counter("ottla_backup_store_requests_total", "Requests to the bucket or folder");
    this.#written = metrics.counter(
      "ottla_backup_written_bytes_total",
      "Bytes written to the bucket or folder",
    );
    for (const counter of [this.#requests, this.#written]) counter.add(0);
  }

  watch(store: ObjectStore): ObjectStore {
    const counted = <T>(request: Promise<T>): Promise<T> => {
      this.#requests.add(1);
      return request;
    };
    return {
      url: store.url,
      put: async (key, parts, signal) => {
        await counted(store.put(key, parts, signal));
        this.#written.add(parts.reduce((sum, { length }) => sum + length, 0));
      },
      get: (key, signal) => counted(store.get(key, signal)),
      getRange: (key, range, signal) => counted(store.getRange(key, range, signal)),
      list: (query, signal) => counted(store.list(query, signal)),
      delete: (keys, signal) => counted(store.delete(keys, signal)),
      close: () => store.close(),
    };
  }

  listen(address: ListenAddress): Promise<HttpListener> {
    return listenHttp({
      ...address,
      isReadOnly: true,
      bodyBytesMax: 0,
      connectionsMax: 100,
      handle: async ({ url = "" }, response) => {
        if (url.split("?")[0] !== "/metrics") return void response.writeHead(404).end();
        const text = await this.#metrics.expose();
        response.writeHead(200, { "content-type": "text/plain; version=0.0.4; charset=utf-8" }).end(text);
      },
      refuse: ({ status }, response) => void response.writeHead(status).end(),
    }).catch((error) => {
      throw new Error(`cannot serve metrics: ${messageOf(error)}. Choose another address for --metrics`);
    });
  }
}
