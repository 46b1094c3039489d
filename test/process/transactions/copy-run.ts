// test: numbered flights go through two copies, one after the other, each made by several copiers. A reader
// of committed records reads along.

import { readFileSync } from "node:fs";
import { type ConsumerRecord, Producer } from "../../../client/index.ts";
import { type Seen, type Verification, verify } from "../../../tools/cli/failover/verify-records.ts";
import { until } from "../../support/until.ts";
import { createTopic, type RunningCluster } from "../running-cluster.ts";
import { type CommittedReader, readAlong, readWhole } from "./committed-reader.ts";
import type { CopierKind } from "./copier-kinds.ts";
import { RestartedProcess } from "./restarted-process.ts";

const rows = readFileSync(new URL("../../../data/flights.csv", import.meta.url), "utf8")
  .trimEnd()
  .split("\n")
  .slice(1);

export interface CopyOptions {
  readonly kind: CopierKind;
  /** Of each group. */
  readonly copiers: number;
  readonly partitions: number;
}

/** What is wrong with a copy: the first examples. */
export type Faults = Pick<Verification, "missing" | "duplicated" | "outOfOrder" | "foreign">;

export const noFaults: Faults = { missing: [], duplicated: [], outOfOrder: [], foreign: [] };
const examplesMax = 10;

export class CopyRun implements AsyncDisposable {
  readonly copiers: readonly RestartedProcess[];
  /** Of the copiers, in the order of the copies. */
  readonly groups: readonly string[];
  readonly topics: readonly string[];
  readonly #bootstrap: string;
  readonly #sent = new Map<number, { readonly key: string; readonly value: string }>();
  readonly #seen: Seen[] = [];
  readonly #reader: CommittedReader;
  readonly #producer: Producer;
  #writing: Promise<unknown> = Promise.resolve();
  #writeError: string | null = null;
  #isOver = false;

  static async start({ cluster, admin }: RunningCluster, options: CopyOptions): Promise<CopyRun> {
    const topics = ["flights", "copy", "second-copy"].map((name) => `${options.kind.name}-${name}`);
    for (const topic of topics) await createTopic(admin, topic, options.partitions, 3);
    return new CopyRun(cluster.bootstrap, topics, options);
  }

  private constructor(bootstrap: string, topics: readonly string[], options: CopyOptions) {
    this.#bootstrap = bootstrap;
    this.topics = topics;
    this.groups = topics.slice(1).map((to) => `to-${to}`);
    this.copiers = topics.slice(1).flatMap((to, at) =>
      Array.from({ length: options.copiers }, (_, number) => {
        const copy = { bootstrap, group: this.groups[at]!, from: topics[at]!, to, number };
        return new RestartedProcess(`copier ${number} to ${to}`, options.kind.command(copy));
      }),
    );
    this.#reader = readAlong(bootstrap, topics.at(-1)!, (record) => void this.#seen.push(seenOf(record)));
    this.#producer = new Producer({ bootstrap });
  }

  /** Writes so many more flights at a steady rate, after those before. Does not wait for them. */
  write(flights: number, perSecond: number): void {
    this.#writing = this.#writing
      .then(() => this.#write(flights, perSecond))
      .catch((error: unknown) => {
        this.#writeError = String(error);
      });
  }

  async #write(flights: number, perSecond: number): Promise<void> {
    const began = performance.now();
    for (let count = 0; count < flights && !this.#isOver; count++) {
      const early = began + (count * 1_000) / perSecond - performance.now();
      if (early > 5) await new Promise((resolve) => setTimeout(resolve, early));
      const number = this.#sent.size;
      const row = rows[number % rows.length]!;
      const flight = { key: row.split(",")[3]!, value: `${number},${row}` };
      this.#sent.set(number, flight);
      await this.#producer.enqueue({ topic: this.topics[0]!, ...flight }, (error) => {
        if (error !== null) this.#writeError = error.message;
      });
    }
  }

  /** Resolves when the reader has got so many more records. */
  async progress(more: number): Promise<void> {
    await this.#readUpTo(this.#seen.length + more);
  }

  async #readUpTo(target: number): Promise<void> {
    const ends = () => this.copiers.flatMap((copier) => copier.ends);
    const problems = () => [this.#writeError, this.#reader.failure, ...ends()].join("\n");
    await until("the copy advances", () => this.#seen.length >= target, {
      state: () => `${this.#seen.length} of ${target} records are copied; ${problems()}`,
    });
  }

  /** Waits for the last record. Returns what is wrong with each copy, and with what the reader has got. */
  async finish(): Promise<Record<"first" | "second" | "readAlong", Faults>> {
    await this.#writing;
    await this.#readUpTo(this.#sent.size);
    await Promise.all(this.copiers.map((copier) => copier[Symbol.asyncDispose]()));
    const [, first, second] = this.topics as [string, string, string];
    return {
      first: this.#faultsOf(await this.#read(first, "readCommitted")),
      second: this.#faultsOf(await this.#read(second, "readCommitted")),
      readAlong: this.#faultsOf(this.#seen),
    };
  }

  /** The number of records of aborted transactions in both copies. */
  async aborted(): Promise<number> {
    let count = 0;
    for (const topic of this.topics.slice(1))
      count += (await this.#read(topic, "readUncommitted")).length - this.#sent.size;
    return count;
  }

  async #read(topic: string, isolation: "readCommitted" | "readUncommitted"): Promise<Seen[]> {
    const seen: Seen[] = [];
    await readWhole(this.#bootstrap, topic, isolation, (record) => void seen.push(seenOf(record)));
    return seen;
  }

  #faultsOf(seen: readonly Seen[]): Faults {
    const acknowledged = new Set(this.#sent.keys());
    const found = verify({ sent: this.#sent, acknowledged, seen });
    return {
      missing: found.missing.slice(0, examplesMax),
      duplicated: found.duplicated.slice(0, examplesMax),
      outOfOrder: found.outOfOrder.slice(0, examplesMax),
      foreign: found.foreign.slice(0, examplesMax),
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true;
    await this.#writing;
    await Promise.all([this.#producer.close(), this.#reader[Symbol.asyncDispose]()]);
    await Promise.all(this.copiers.map((copier) => copier[Symbol.asyncDispose]()));
  }
}

function seenOf({ key, value, partition, offset }: ConsumerRecord): Seen {
  const text = Buffer.from(value ?? []).toString();
  return {
    number: Number.parseInt(text, 10),
    key: Buffer.from(key ?? []).toString(),
    value: text,
    partition,
    offset,
  };
}
