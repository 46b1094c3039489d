// test: several logs that share a sync journal on a simulated disk, under random appends, truncations, new
// starts, deletions, full and failing disks, and crashes, also during a replay. After a crash each log must
// have all durable records, and be a prefix of one version that it really had. All batches have the same
// size, so that those from before and after a truncation fit together unless the code keeps them apart.
import type { Env } from "../../../base/ports/env.ts";
import type { VirtualNode } from "../../../base/virtual/node.ts";
import { createVirtualWorld, type VirtualWorld } from "../../../base/virtual/world.ts";
import { DiskFullError } from "../../../cluster/log/directories/directory-health.ts";
import { LogDirectory } from "../../../cluster/log/directories/log-directory.ts";
import { damagedJournalText } from "../../../cluster/log/durability/journal-replay.ts";
import type { PartitionLog } from "../../../cluster/log/partition-log.ts";
import { buildBatch } from "../../../proto/batch/build.ts";
import { readBatches } from "../../../proto/batch/read.ts";
import { logConfig, openDirectory, topicId } from "./log-model.ts";

interface JournalCounts {
  /** Starts that found records only in the journal. */
  restores: number;
  truncations: number;
  recordsChecked: number;
}

class ModelLog {
  readonly key: { topicName: string; partition: number };
  log!: PartitionLog;
  /** Values by offset. */
  now: string[] = [];
  /** The versions from before truncations that a crash may still undo. */
  older: string[][] = [];
  /** The versions with appends that a full disk has refused in this life. */
  refused: string[][] = [];
  durable = 0;
  committed = 0;
  /** What was in the page cache when the process crashed. */
  cached = 0;
  epoch = 1;
  topicId = topicId;

  constructor(partition: number) {
    this.key = { topicName: "flights", partition };
  }
}

/** Throws if a log breaks a promise. */
export async function runJournalModel(seed: number): Promise<JournalCounts> {
  const run = new JournalModelRun(seed);
  for (let life = 0; life < 6; life++) await run.live();
  return run.counts;
}

class JournalModelRun {
  readonly counts: JournalCounts = { restores: 0, truncations: 0, recordsChecked: 0 };
  readonly #world: VirtualWorld;
  readonly #node: VirtualNode;
  readonly #seed: number;
  /** How likely the deletion of a log is, where a step may do that. */
  readonly #churn: number;
  readonly #logs = [0, 1, 2].map((partition) => new ModelLog(partition));
  #directory!: LogDirectory;
  #env!: Env;
  #hasFailed = false;
  #count = 0;
  #stepsLeft = 0;

  constructor(seed: number) {
    this.#seed = seed;
    this.#churn = seed % 5 < 2 ? 1 : 0.1;
    this.#world = createVirtualWorld({ seed });
    this.#node = this.#world.addNode("n1");
  }

  async live(): Promise<void> {
    const { random } = this.#world;
    if (random.chance(0.3)) await this.#crashWhileOpening();
    const env = this.#node.start();
    const log = Object.assign(Object.create(env.log), {
      info: (_: object, text: string) => (this.counts.restores += text.startsWith("restored") ? 1 : 0),
      error: (_: object, text: string) => {
        if (text === damagedJournalText) throw new Error(`seed ${this.#seed}: a crash was taken for damage`);
      },
    });
    this.#env = { ...env, log };
    this.#hasFailed = false;
    const onFailed = (): void => {
      this.#hasFailed = true;
    };
    this.#directory = (await openDirectory(this.#world, this.#node, onFailed, { env: this.#env })).directory;
    for (const one of this.#logs) {
      // As the broker does with a log whose deletion a crash has undone.
      const found = this.#directory.found.find(({ partition }) => partition === one.key.partition);
      if (found !== undefined && found.topicId !== one.topicId) this.#directory.deleteLog(one.key);
      this.#open(one);
      this.#check(one);
    }
    const failsSyncs = random.chance(0.15);
    for (
      this.#stepsLeft = 20 + random.below(150);
      this.#stepsLeft > 0 && !this.#hasFailed;
      this.#stepsLeft--
    ) {
      // A failed sync loses written pages. The simulated disk would let it lose a truncation, too.
      if (failsSyncs && this.#stepsLeft <= 20 && this.#logs.every(({ older }) => older.length === 0))
        this.#node.disk.faults.syncErrorRate = 0.2;
      await this.#step(random.pick(this.#logs));
    }
    await this.#end(failsSyncs);
  }

  async #crashWhileOpening(): Promise<void> {
    const { random } = this.#world;
    const options = { env: this.#node.start(), path: "/data", clusterId: "cluster", nodeId: 1 };
    void LogDirectory.open({ ...options, onFailed: () => {} });
    await this.#world.runFor(random.below(20));
    if (random.chance(0.5)) return this.#node.crash({ kind: "process" });
    for (const one of this.#logs) one.cached = 0;
    this.#node.crash({ kind: "power" });
  }

  #open(one: ModelLog): void {
    const segmentBytes = this.#seed % 2 === 0 ? 3_000 : 1e6;
    const config = { ...logConfig, segmentBytes, usesJournal: true, isCreatedLazily: this.#seed % 3 !== 0 };
    const log = this.#directory.openLog(one.key, one.topicId, config);
    one.log = log;
    log.setDurableListener(() => {
      one.durable = log.durableEnd;
      one.older = [];
    });
  }

  async #step(one: ModelLog): Promise<void> {
    const { random } = this.#world;
    const { faults, usedBytes } = this.#node.disk;
    if (random.chance(0.01)) faults.capacityBytes = usedBytes + random.below(1_500);
    else if (random.chance(0.1)) faults.capacityBytes = 2 ** 40;
    const kind = random.below(40);
    if (kind < 8) this.#append(one);
    else if (kind < 18) for (const each of this.#logs) this.#append(each);
    else if (kind < 21) await this.#truncate(one);
    else if (kind < 24) {
      one.committed += random.below(Math.max(0, one.durable - one.committed) + 1);
      this.#directory.setHighWatermark(one.key, one.committed);
      this.#directory.checkpointSoon();
    } else if (kind === 24) one.log.raiseStart(random.below(one.committed + 1));
    else if (kind === 25) this.#directory.backlog.requestSyncOfAll();
    else if (kind === 26 && random.chance(this.#churn)) await this.#recreate(one);
    else if (kind === 28 && random.chance(2 * this.#churn)) await this.#replaceTopic();
    else if (kind === 27 && random.chance(0.1)) await this.#world.runFor(random.below(12_000));
    // The journal erases its files after ten minutes.
    else if (kind === 27 && random.chance(0.05)) await this.#world.runFor(595_000 + random.below(15_000));
    else await this.#world.runFor(random.below(8));
  }

  #append(one: ModelLog): void {
    if (this.#hasFailed) return;
    const { codecs } = this.#env;
    const values = Array.from({ length: 1 + this.#world.random.below(2) }, () => `${this.#count++}`);
    const batches = values.map((value) => {
      const record = { key: null, value: Buffer.from(value.padEnd(230)), timestamp: 1, headers: [] };
      return buildBatch({ records: [record], compression: "none", codecs });
    });
    try {
      one.log.appendAsLeader(Buffer.concat(batches), { leaderEpoch: one.epoch });
    } catch (error) {
      if (!(error instanceof DiskFullError)) throw error;
      // A crash can keep a part of it, until its removal is durable.
      one.refused.push([...one.now, ...values]);
      return;
    }
    one.now.push(...values);
    one.log.requestSync();
  }

  async #truncate(one: ModelLog): Promise<void> {
    const { random } = this.#world;
    if (one.now.length <= one.committed || this.#node.disk.faults.syncErrorRate > 0) return;
    const end = Math.max(one.committed, one.now.length - 1 - random.below(6));
    one.log.truncateTo(end);
    one.older.push(one.now);
    one.now = one.now.slice(0, end);
    one.durable = Math.min(one.durable, end);
    one.epoch++;
    this.counts.truncations++;
    const then = random.below(4);
    if (then < 2) for (let left = random.below(5); left > 0; left--) this.#append(one);
    else if (then === 2 && this.#node.disk.faults.capacityBytes === 2 ** 40) {
      // A truncation is durable after its sync, even if nothing is appended.
      await this.#world.runFor(300);
      if (!this.#hasFailed) one.older = [];
    }
  }

  /** The replica leaves the broker, and returns with an empty log. */
  async #recreate(one: ModelLog): Promise<void> {
    const { faults } = this.#node.disk;
    if (faults.syncErrorRate > 0) return;
    faults.capacityBytes = 2 ** 40;
    this.#directory.deleteLog(one.key, { mayReturn: true });
    await this.#world.runFor(300);
    Object.assign(one, { now: [], older: [], durable: 0, committed: 0 });
    this.#open(one);
    await this.#world.runFor(50);
  }

  /** The topic is deleted and created again at once, sometimes after the journal has forgotten it. */
  async #replaceTopic(): Promise<void> {
    const { random } = this.#world;
    if (this.#node.disk.faults.syncErrorRate > 0) return;
    this.#node.disk.faults.capacityBytes = 2 ** 40;
    if (random.chance(0.7)) await this.#world.runFor(22_000);
    const topicId = Buffer.from(random.bytes(16)).toString("base64url");
    for (const one of this.#logs) {
      this.#directory.deleteLog(one.key);
      Object.assign(one, { now: [], older: [], durable: 0, committed: 0, topicId });
      this.#open(one);
      this.#append(one);
    }
    if (random.chance(0.5)) this.#stepsLeft = Math.min(this.#stepsLeft, 1 + random.below(20));
  }

  async #end(failsSyncs: boolean): Promise<void> {
    const how = this.#world.random.below(5);
    Object.assign(this.#node.disk.faults, { capacityBytes: 2 ** 40, syncErrorRate: 0 });
    if (how === 0 && !failsSyncs) {
      await this.#world.run(this.#directory.close(), { withinMs: 60_000 });
      for (const one of this.#logs) Object.assign(one, { durable: one.now.length, older: [] });
      if (this.#node.disk.files().some(({ path }) => path.includes("sync-journal")))
        throw new Error(`seed ${this.#seed}: a clean shutdown left a journal`);
    }
    if (how === 1 && !failsSyncs) for (const one of this.#logs) one.cached = one.log.writtenEnd;
    if (how === 1) this.#node.crash({ kind: "process" });
    else this.#node.crash({ kind: "power" });
  }

  #check(one: ModelLog): void {
    const { log } = one;
    const fail = (what: string): Error => new Error(`seed ${this.#seed}, log ${one.key.partition}: ${what}`);
    const least = Math.max(one.durable, one.cached);
    if (log.end < least) throw fail(`it ends at ${log.end}, but ${least} records were there`);
    const bytes = log.read({ from: log.startOffset, upTo: log.end, maxBytes: 1e9, minOneBatch: true });
    const found = this.#valuesOf(log, bytes);
    const fits = (version: string[]): boolean => found.every(([offset, value]) => version[offset] === value);
    const version = [one.now, ...one.older, ...one.refused.splice(0)].find(fits);
    if (version === undefined) throw fail(`it was never like this: ${found.join(" ")}`);
    if (found.some(([offset, value]) => offset < least && one.now[offset] !== value))
      throw fail(`records below ${least} have changed: ${found.join(" ")}`);
    this.counts.recordsChecked += found.length;
    if (log.end < one.now.length || version !== one.now) one.older.push(one.now);
    one.now = version.slice(0, log.end);
    one.cached = 0;
    one.epoch++;
  }

  #valuesOf(log: PartitionLog, first: Uint8Array): [number, string][] {
    const found: [number, string][] = [];
    for (let bytes = first; bytes.length > 0; ) {
      for (const { records } of readBatches(bytes, this.#env.codecs))
        for (const { offset, value } of records) found.push([offset, Buffer.from(value!).toString().trim()]);
      bytes = log.read({ from: found.at(-1)![0] + 1, upTo: log.end, maxBytes: 1e9, minOneBatch: true });
    }
    return found;
  }
}
