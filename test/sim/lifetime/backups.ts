// test: the backup of a `lifetime-backup-` seed. Two writers and a pruner use one faulty bucket through all
// procedures, and are killed at random. They call what the command line calls, with the documented rights.
import { messageOf } from "../../../base/message-of.ts";
import type { ClientEnv } from "../../../base/ports/env.ts";
import { retryingStore } from "../../../base/retrying-store.ts";
import { StoreError } from "../../../base/store-error.ts";
import type { VirtualNode } from "../../../base/virtual/node.ts";
import { VirtualBucket } from "../../../base/virtual/object-store.ts";
import type { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import { sleep } from "../../../base/with-timeout.ts";
import { ClientError } from "../../../client/errors.ts";
import { BrokerError } from "../../../proto/errors.ts";
import { Archive } from "../../../tools/operations/backup/archive.ts";
import { prune } from "../../../tools/operations/backup/prune.ts";
import { BackupWriter } from "../../../tools/operations/backup/writer.ts";
import { connectEnd } from "../../../tools/operations/mirror/ends.ts";
import { everything } from "../../../tools/operations/mirror/selection.ts";
import { BucketAudit } from "./bucket-audit.ts";
import type { Shop } from "./shop.ts";
import type { Stage } from "./stage.ts";

/** The store's deadlines pass this much faster, because the whole shop is simulated while they run. */
const haste = 10;
const tickMs = 250;

export class Backups {
  readonly audit: BucketAudit;
  readonly #stage: Stage;
  readonly #shop: Shop;
  readonly #random: SeededRandom;
  readonly #bucket: VirtualBucket;
  readonly #keepMs: number;
  readonly #writers: readonly VirtualNode[];
  readonly #pruner: VirtualNode;
  #isPruning = true;
  /** The value of --after. */
  #after: number | undefined;

  constructor(stage: Stage, shop: Shop) {
    const { world } = stage;
    const random = world.random.fork("backups");
    this.#stage = stage;
    this.#shop = shop;
    this.#random = random;
    this.#keepMs = random.pick([1_000, 4_000, 15_000]);
    this.#bucket = new VirtualBucket(world);
    const chance = (): number => random.pick([0, 0.005, 0.02]);
    const faults = { failBefore: 3 * chance(), failAfter: 3 * chance(), stall: chance(), latePut: chance() };
    Object.assign(this.#bucket, { faults, lateMaxMs: 10_000, pageKeys: random.pick([20, 100]) });
    this.#writers = ["backup-1", "backup-2"].map((name) => world.addNode(name));
    this.#pruner = world.addNode("pruner");
    this.audit = new BucketAudit(stage, shop.ledger, this.#bucket, this.#keepMs);
  }

  start(): void {
    this.#supervise().catch((error) => this.#stage.fail(error));
  }

  /** A retention of seconds would expire a checkpoint while it is being restored. */
  pausePruning(): Disposable {
    this.#isPruning = false;
    this.#pruner.crash({ kind: "process" });
    return { [Symbol.dispose]: () => void (this.#isPruning = true) };
  }

  open(env: ClientEnv, rights: Parameters<VirtualBucket["connect"]>[1]): Archive {
    const { clock, random } = env;
    const hasty: ClientEnv["clock"] = Object.assign(Object.create(clock), {
      after: (ms: number, run: () => void) => clock.after(ms / haste, run),
      monotonicMs: () => clock.monotonicMs() * haste,
    });
    const options = { env: { clock: hasty, random }, patienceMs: 120_000 };
    return new Archive(env, retryingStore(this.#bucket.connect(env, rights), options));
  }

  /** Fails the run unless a fault explains the error. */
  excuse(name: string, error: unknown): void {
    this.#stage.note(`${name}: ${messageOf(error)}`);
    const isOfCluster = error instanceof ClientError || error instanceof BrokerError;
    this.#stage.checks.hold(
      "lifetime backup: a command fails only because of a fault",
      error instanceof StoreError
        ? error.isTransient
        : isOfCluster && !/AUTHORIZATION|AUTHENTICATION|not allowed/.test(String(error)),
      () => `${name}: ${(error as Error).stack}`,
    );
  }

  async #supervise(): Promise<void> {
    const stage = this.#stage;
    const random = this.#random;
    const bucket = this.#bucket;
    const [first, second] = this.#writers as [VirtualNode, VirtualNode];
    const launch = (machine: VirtualNode, run: (env: ClientEnv) => Promise<void>): void => {
      if (!machine.isUp) run(machine.start()).catch((error) => stage.fail(error));
    };
    for (let { site } = this.#shop; ; await stage.sleep(random.between(0, 2 * tickMs))) {
      const hasMoved = site !== this.#shop.site;
      site = this.#shop.site;
      for (const machine of [first, second, this.#pruner])
        if (machine.isUp && (hasMoved || random.chance(machine === second ? 0.06 : 0.03))) {
          stage.count("lifetime backup: processes killed");
          machine.crash({ kind: random.pick(["process", "power"] as const) });
        }
      bucket.isDown = random.chance(bucket.isDown ? 0.85 : 0.008);
      launch(first, (env) => this.#write(first, env));
      if (random.chance(0.02)) launch(second, (env) => this.#write(second, env));
      if (this.#isPruning && this.audit.hasCheckpoint) launch(this.#pruner, (env) => this.#prune(env));
      await this.audit.check();
    }
  }

  async #write(machine: VirtualNode, env: ClientEnv): Promise<void> {
    const stage = this.#stage;
    const random = this.#random;
    const { site } = this.#shop;
    const writer = new BackupWriter(this.open(env, { delete: false }), {
      selection: everything,
      after: this.#after,
      sizes: { fetchBytes: random.pick([100, 1_000, 20_000]), recopyBytesMin: 2_000, draftMs: 100 },
      onMessage: (_, text) => {
        stage.note(`${machine.name}: ${text}`);
        if (text.startsWith("continuing")) stage.count("lifetime backup: drafts resumed");
      },
    });
    for (; ; await sleep(env.clock, random.between(100, 2_000))) {
      const source = connectEnd(env, site.as("backup"));
      try {
        if (!(await writer.round(source)).isWritten) stage.count("lifetime backup: rounds overtaken");
      } catch (error) {
        const after = /is of cluster .* add --after (\d+)/.exec(messageOf(error));
        if (after) {
          stage.note(`${machine.name}: ${messageOf(error)}`);
          stage.count("lifetime remedy: backup run --after");
          this.#after = Number(after[1]);
          break;
        }
        this.excuse(machine.name, error);
      } finally {
        source.cluster.close();
      }
    }
    machine.crash({ kind: "process" });
  }

  async #prune(env: ClientEnv): Promise<void> {
    const archive = this.open(env, {});
    for (; ; await sleep(env.clock, this.#random.between(500, 5_000))) {
      const result = await prune(archive, { keepMs: this.#keepMs, executes: true }).catch((error) =>
        this.excuse("pruner", error),
      );
      for (const text of result?.problems ?? []) this.#stage.note(`pruner: ${text}`);
      if (result?.objects) this.#stage.count("lifetime backup: prunings that deleted objects");
    }
  }
}
