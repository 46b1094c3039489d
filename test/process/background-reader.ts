// test: a consumer in a group that reads a topic in the background, and collects its errors.

import { Consumer } from "../../client/index.ts";
import type { ConnectionConfig } from "../../client/options/connection-options.ts";
import { until } from "../support/until.ts";

export class BackgroundReader {
  readonly failures: string[] = [];
  /** The records that it has read, as "partition/offset". */
  readonly seen = new Set<string>();
  readonly #consumer: Consumer;
  readonly #topic: string;
  readonly #running: Promise<void>;

  constructor({ topic, ...options }: ConnectionConfig & { topic: string; groupId?: string }) {
    this.#topic = topic;
    this.#consumer = new Consumer({ groupId: "along", ...options, offsetReset: "earliest" });
    this.#running = this.#run();
  }

  async #run(): Promise<void> {
    try {
      await this.#consumer.subscribe([this.#topic]);
      for await (const { partition, offset } of this.#consumer) this.seen.add(`${partition}/${offset}`);
    } catch (error) {
      this.failures.push(String(error));
    }
  }

  /** Resolves when it has read so many different records; rejects after a minute. */
  async waitFor(records: number): Promise<void> {
    await until(`${records} records are read`, () => this.seen.size >= records, {
      state: () => `read ${this.seen.size}; ${this.failures}`,
    });
  }

  async stop(): Promise<void> {
    await this.#consumer.close();
    await this.#running;
  }
}
