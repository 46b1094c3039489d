// test: a cluster, a bucket and an empty cluster in one virtual world, with the commands of `ottla backup`.
import { retryingStore } from "../../base/retrying-store.ts";
import { VirtualBucket } from "../../base/virtual/object-store.ts";
import { whyNotCopied } from "../../services/config/topic-settings.ts";
import { Archive, Damage } from "../../tools/operations/backup/archive.ts";
import { type Checkpoint, numberOf } from "../../tools/operations/backup/checkpoint.ts";
import { type PruneResult, prune } from "../../tools/operations/backup/prune.ts";
import { Restore, type RestoreResult } from "../../tools/operations/backup/restore.ts";
import {
  planRestore,
  type RestoreEnds,
  type RestorePlan,
  type RestoreRequest,
} from "../../tools/operations/backup/restore-plan.ts";
import { Verifier } from "../../tools/operations/backup/verify.ts";
import { type BackupOptions, BackupWriter, type RoundResult } from "../../tools/operations/backup/writer.ts";
import { connectEnd } from "../../tools/operations/mirror/ends.ts";
import { everything, type Selection } from "../../tools/operations/mirror/selection.ts";
import { TwoClusters } from "../mirror/two-clusters.ts";
import type { VirtualBrokers } from "../support/virtual-brokers.ts";

export type RestoreFlags = Omit<RestoreRequest, "selection"> &
  Partial<Selection> & { into?: VirtualBrokers; skipsDamage?: boolean };

type Env = VirtualBrokers["env"];

export class BackedUp {
  readonly source: VirtualBrokers;
  readonly target: VirtualBrokers;
  readonly bucket: VirtualBucket;
  readonly messages: string[] = [];

  static async start(options?: Parameters<typeof TwoClusters.start>[0]): Promise<BackedUp> {
    return new BackedUp(await TwoClusters.start(options));
  }

  constructor({ source, target }: Pick<TwoClusters, "source" | "target">) {
    this.source = source;
    this.target = target;
    this.bucket = new VirtualBucket(source.world);
  }

  run<T>(promise: Promise<T>): Promise<T> {
    return this.source.world.run(promise, { withinMs: 900_000 });
  }

  archive(rights: Parameters<VirtualBucket["connect"]>[1], env: Env = this.source.env): Archive {
    return new Archive(env, retryingStore(this.bucket.connect(env, rights), { env, patienceMs: 60_000 }));
  }

  /** Returns a function that runs one round of the same process. It has no right to delete. */
  writer(
    options: Partial<BackupOptions> = {},
    from = this.source,
    env = from.env,
  ): () => Promise<RoundResult> {
    const onMessage = (_: string, text: string): void => void this.messages.push(text);
    const writer = new BackupWriter(this.archive({ delete: false }, env), {
      selection: everything,
      onMessage,
      ...options,
    });
    return () => {
      const calls = connectEnd(env, { bootstrap: from.bootstrap });
      return writer.round(calls).finally(() => calls.cluster.close());
    };
  }

  async backUp(options: Partial<BackupOptions> = {}, from = this.source): Promise<Checkpoint> {
    return (await this.run(this.writer(options, from)())).checkpoint;
  }

  #ends({ into = this.target }: RestoreFlags, env: Env): RestoreEnds {
    const target = connectEnd(env, { bootstrap: into.bootstrap });
    return { archive: this.archive({ write: false }, env), target, whyNotSetting: whyNotCopied };
  }

  plan(flags: RestoreFlags = {}): Promise<RestorePlan> {
    const ends = this.#ends(flags, this.source.env);
    return this.run(planRestore(ends, requestOf(flags)).finally(() => ends.target.cluster.close()));
  }

  async restoring(flags: RestoreFlags = {}, env = this.source.env): Promise<RestoreResult> {
    const ends = this.#ends(flags, env);
    const options = {
      skipsDamage: flags.skipsDamage ?? false,
      onWarning: (text: string) => this.messages.push(text),
    };
    try {
      return await new Restore(ends, await planRestore(ends, requestOf(flags)), options).run();
    } finally {
      ends.target.cluster.close();
    }
  }

  restore(flags: RestoreFlags = {}): Promise<RestoreResult> {
    return this.run(this.restoring(flags));
  }

  prune(keepMs: number, executes = true): Promise<PruneResult> {
    return this.run(prune(this.archive({}), { keepMs, executes }));
  }

  keys(prefix: string): string[] {
    return [...this.bucket.objects.keys()].filter((key) => key.startsWith(prefix)).sort();
  }

  numbers(): number[] {
    return this.keys("checkpoints/").map((key) => numberOf(key.slice("checkpoints/".length)));
  }

  /** The damage in all checkpoints. */
  damage(): Promise<string[]> {
    const archive = this.archive({ write: false });
    const find = async (): Promise<string[]> => {
      const verifier = new Verifier(archive);
      const found: Damage[] = [];
      for (const id of await archive.ids()) {
        const checkpoint = await archive.checkpoint(id);
        found.push(...(checkpoint instanceof Damage ? [checkpoint] : await verifier.damageIn(checkpoint)));
      }
      return [...new Set(found.map(({ message }) => message))];
    };
    return this.run(find());
  }
}

function requestOf({ number, beforeMs, newName, into: _, ...selection }: RestoreFlags): RestoreRequest {
  return { number, beforeMs, newName, selection: { ...everything, acls: false, ...selection } };
}

/** With this, every batch gets an object of its own. */
export const tinyObjects = { sizes: { fetchBytes: 1 } };

export const deleteBefore = (cluster: VirtualBrokers, before: number, topic = "t"): Promise<unknown> =>
  cluster.run(cluster.admin.deleteRecords([{ topic, partition: 0, before }]));

export async function settingOf(
  cluster: VirtualBrokers,
  setting: string,
  name = "t",
): Promise<string | null> {
  const [described] = await cluster.run(cluster.admin.describeConfigs([{ type: "topic", name }]));
  return described!.configs.find((one) => one.name === setting)!.value;
}
