// test: several processes transfer amounts between accounts, and a reader of committed records reads along.

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type { ConsumerRecord } from "../../../client/index.ts";
import { until } from "../../support/until.ts";
import { createTopic, type RunningCluster, temporaryFolder } from "../running-cluster.ts";
import { Accounts, type Posting } from "./accounts.ts";
import { type CommittedReader, readAlong, readWhole } from "./committed-reader.ts";
import { RestartedProcess } from "./restarted-process.ts";
import type { TellerOptions } from "./teller.ts";

const topic = "postings";
const program = fileURLToPath(new URL("teller.ts", import.meta.url));

const postingOf = ({ value }: ConsumerRecord): Posting => JSON.parse(String(Buffer.from(value!))) as Posting;

export class TransferRun implements AsyncDisposable {
  /** As the reader along sees them. */
  readonly accounts = new Accounts();
  readonly topic = topic;
  readonly tellers: readonly RestartedProcess[];
  readonly #bootstrap: string;
  readonly #folder = temporaryFolder("ottla-tellers-");
  readonly #reader: CommittedReader;

  static async start({ cluster, admin }: RunningCluster, tellers: number): Promise<TransferRun> {
    await createTopic(admin, topic, 6, 3);
    return new TransferRun(cluster.bootstrap, tellers);
  }

  private constructor(bootstrap: string, tellers: number) {
    this.#bootstrap = bootstrap;
    this.#reader = readAlong(bootstrap, topic, (record) => this.accounts.post(postingOf(record)));
    this.tellers = Array.from({ length: tellers }, (_, number) => {
      const options: TellerOptions = {
        bootstrap,
        topic,
        number,
        notes: join(this.#folder.path, `${number}`),
      };
      return new RestartedProcess(`teller ${number}`, [process.execPath, program, JSON.stringify(options)]);
    });
  }

  /** The transfers whose commit the tellers have noted. A killed teller can lack the last one. */
  committed(): string[] {
    return this.tellers.flatMap((_, number) => {
      const path = join(this.#folder.path, `${number}`);
      return existsSync(path) ? readFileSync(path, "utf8").split("\n").slice(0, -1) : [];
    });
  }

  /** Resolves when the reader has found the right sum so many more times. */
  async progress(more: number): Promise<void> {
    const target = this.accounts.sumsChecked + more;
    const state = () => [this.#reader.failure, ...this.tellers.flatMap(({ ends }) => ends)].join("\n");
    await until("more sums are checked", () => this.accounts.sumsChecked >= target, {
      state: () => `${target - this.accounts.sumsChecked} of ${more} sums are missing; ${state()}`,
    });
  }

  /**
   * Stops the tellers. Returns the accounts as a new reader sees them, once they have all transfers: the last
   * ones become visible a little after their commit.
   */
  async finish(): Promise<Accounts> {
    await Promise.all(this.tellers.map((teller) => teller[Symbol.asyncDispose]()));
    for (let triesLeft = 50; ; triesLeft--) {
      const accounts = new Accounts();
      await readWhole(this.#bootstrap, topic, "readCommitted", (record) => accounts.post(postingOf(record)));
      if (triesLeft === 0 || this.committed().every((transfer) => accounts.has(transfer))) return accounts;
      await sleep(200);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#reader[Symbol.asyncDispose]();
    await Promise.all(this.tellers.map((teller) => teller[Symbol.asyncDispose]()));
    this.#folder[Symbol.dispose]();
  }
}
