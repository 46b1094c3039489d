// test: a producer and a consumer group that keep running while a cluster changes, and the verdict on them.
import { expect } from "vitest";
import type { ConnectionConfig } from "../../client/options/connection-options.ts";
import { SteadyLoad } from "../../tools/cli/failover/steady-load.ts";
import { BackgroundReader } from "../process/background-reader.ts";

export class Traffic implements AsyncDisposable {
  readonly #load: SteadyLoad;
  readonly #reader: BackgroundReader;

  /** The group has the topic's name. */
  constructor(connection: ConnectionConfig, topic: string) {
    this.#load = new SteadyLoad({ ...connection, topic, perSecond: 100, keys: 50 });
    this.#reader = new BackgroundReader({ ...connection, topic, groupId: topic });
  }

  /** Resolves when further records have been written and read. */
  async progress(): Promise<void> {
    await this.#load.progress(30);
    await this.#reader.waitFor(this.#load.acknowledged.size);
  }

  /** Ends the traffic, and expects that no call failed and that every record is stored once, in order. */
  async finish(): Promise<void> {
    await this.progress();
    await this.#load.stop();
    await this.#reader.waitFor(this.#load.acknowledged.size);
    await this.#reader.stop();
    expect([...this.#load.failures, ...this.#reader.failures]).toEqual([]);
    expect(this.#load.acknowledged.size).toBe(this.#load.sent.size);
    const verdict = await this.#load.verdict();
    expect(verdict).toMatchObject({ missing: [], duplicated: [], outOfOrder: [], holds: true });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#load.abandon();
    await this.#reader.stop();
  }
}
