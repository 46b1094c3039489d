// test: three brokers, one of which, the victim, has failing or slow disk calls, with a load on a new topic
// for each test. At the end no acknowledged record may be missing, and the three logs must agree.

import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { expect } from "vitest";
import type { Admin } from "../../client/index.ts";
import { compareLogs } from "../../tools/cli/demo/compare-logs.ts";
import { SteadyLoad } from "../../tools/cli/failover/steady-load.ts";
import type { BrokerExit, BrokerProcess } from "../../tools/cli/launch/broker-process.ts";
import { until } from "../support/until.ts";
import { type DiskFault, Fiu } from "./fiu.ts";
import { createTopic, inSync, type RunningCluster, runCluster, temporaryFolder } from "./running-cluster.ts";

const partitions = 6;

export interface TopicUnderLoad {
  readonly topic: string;
  readonly load: SteadyLoad;
}

export class DiskFaultCluster implements AsyncDisposable {
  readonly fiu: Fiu;
  readonly victim = 2;
  readonly #scratch: ReturnType<typeof temporaryFolder>;
  readonly #running: RunningCluster;
  #topics = 0;
  /** The length of the victim's log at the last `begin`. */
  #logFrom = 0;

  private constructor(scratch: ReturnType<typeof temporaryFolder>, fiu: Fiu, running: RunningCluster) {
    this.#scratch = scratch;
    this.fiu = fiu;
    this.#running = running;
  }

  /** `canFail`: starts the brokers with the library that makes calls fail. */
  static async start(options: { canFail: boolean }): Promise<DiskFaultCluster> {
    const scratch = temporaryFolder("ottla-trouble-");
    const fiu = new Fiu(scratch.path);
    const path = join(scratch.path, "cluster");
    mkdirSync(path);
    // Small segments and frequent leader elections, so that every kind of call happens within seconds.
    const settings = { "log.segment.bytes": "20000", "leader.imbalance.check.interval.seconds": "1" };
    try {
      const environment = options.canFail ? fiu.environment : {};
      const running = await runCluster({ brokers: 3, path, settings, environment });
      return new DiskFaultCluster(scratch, fiu, running);
    } catch (error) {
      scratch[Symbol.dispose]();
      throw error;
    }
  }

  get bootstrap(): string {
    return this.#running.cluster.bootstrap;
  }

  get admin(): Admin {
    return this.#running.admin;
  }

  get process(): BrokerProcess {
    const child = this.#running.cluster.running.get(this.victim);
    if (child === undefined) throw new Error(`broker ${this.victim} does not run: ${this.log}`);
    return child;
  }

  /** What the victim has logged since `begin`. */
  get log(): string {
    return readFileSync(this.#running.cluster.folder.logPath(this.victim), "utf8").slice(this.#logFrom);
  }

  /** Creates a topic, of which the victim leads some partitions, and starts a load on it. */
  async begin(): Promise<TopicUnderLoad> {
    // After a failed test the victim may be down.
    if (!this.#running.cluster.running.has(this.victim)) await this.restart();
    this.#logFrom = 0;
    this.#logFrom = this.log.length;
    this.#topics += 1;
    const topic = `orders${this.#topics}`;
    await createTopic(this.admin, topic, partitions, 3);
    const load = new SteadyLoad({ bootstrap: this.bootstrap, topic, perSecond: 600, keys: 60 });
    await load.progress(300);
    return { topic, load };
  }

  async until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    await until(what, condition, { state: () => this.log.slice(-2000) });
  }

  async leadsAgain(topic: string): Promise<void> {
    await this.until("the victim leads", async () => {
      const [described] = await this.admin.describeTopics([topic]);
      return described!.partitions.some(({ leader }) => leader === this.victim);
    });
  }

  /** Enables a fault that may end the victim even before it has confirmed it. */
  async enableFatal(child: BrokerProcess, fault: DiskFault): Promise<void> {
    try {
      await this.fiu.enable(child.pid, fault);
    } catch (error) {
      const hasEnded = child.exited.then(() => true);
      if (!(await Promise.race([hasEnded, setTimeout(5_000, false)]))) throw error;
    }
  }

  /** Waits for the victim to end by itself. */
  async ended(child: BrokerProcess): Promise<BrokerExit> {
    await this.until("it ends", () => child.exit !== null);
    return await child.exited;
  }

  async restart(): Promise<void> {
    const { cluster } = this.#running;
    if (cluster.running.has(this.victim)) await cluster.stopBroker(this.victim);
    cluster.startBroker(this.victim);
    await cluster.ready({ timeoutMs: 60_000 });
  }

  /**
   * Ends the load. Each acknowledged record must be there once and in order, and the same on all three
   * disks.
   */
  async expectAgreement({ topic, load }: TopicUnderLoad): Promise<void> {
    await inSync(this.admin, topic, 3);
    await load.stop();
    expect(load.failures).toEqual([]);
    expect(await load.verdict()).toMatchObject({ missing: [], duplicated: [], outOfOrder: [], holds: true });
    const { cluster } = this.#running;
    const ends = await this.admin.listOffsets({ topic, at: "latest" });
    expect(ends).toHaveLength(partitions);
    for (const { partition, offset } of ends) {
      const folders = cluster.brokers.map(({ id }) => ({
        broker: id,
        path: join(cluster.folder.dataPath(id), `${topic}-${partition}`),
      }));
      expect(compareLogs({ partition, folders, highWatermark: Number(offset) })).toMatchObject({
        difference: "",
      });
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#running[Symbol.asyncDispose]();
    this.#scratch[Symbol.dispose]();
  }
}
