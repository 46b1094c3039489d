// shell: the metadata of a stopped node, for `ottla cluster recover`. A recovery takes effect with one write,
// a snapshot, so an interrupted one has either happened or changed nothing. At its next start, the node
// drops its log and adopts the snapshot's term, as it does after it has received a snapshot and crashed.
import { limits } from "../../base/limits.ts";
import type { Env } from "../../base/ports/env.ts";
import { zeroUuid } from "../../base/uuid.ts";
import { ForeignDirectoryError, readIdentity } from "../../cluster/log/directories/directory-identity.ts";
import { LogDirectory } from "../../cluster/log/directories/log-directory.ts";
import { readWholeFile, writeSyncedFile } from "../../cluster/log/durability/atomic-file.ts";
import type { ReplicaLog } from "../../cluster/log/replica-log.ts";
import { applyRecord, ImageDraft } from "../../cluster/metadata/apply.ts";
import { emptyImage } from "../../cluster/metadata/image.ts";
import { decodeImage, encodeImage } from "../../cluster/metadata/metadata-machine.ts";
import { decodeRecord } from "../../cluster/metadata/records.ts";
import { recoveredImage } from "../../cluster/metadata/recovered-image.ts";
import { votersInBatch } from "../../cluster/raft/core/voters.ts";
import { formerVoterFile, markFormerVoter } from "../../cluster/raft/driver/former-voter.ts";
import { openStorage, type RaftStorage } from "../../cluster/raft/driver/raft-storage.ts";
import { encodeSnapshot, SnapshotStore } from "../../cluster/raft/driver/snapshot-store.ts";
import { batch } from "../../proto/batch/header.ts";
import { readRecords } from "../../proto/batch/read.ts";
import { walkBatches } from "../../proto/batch/walk.ts";
import { generationOf } from "../../proto/peer/generations.ts";
import { restrictMetadataFolder } from "../storage/directory-layout.ts";
import { metadataLogConfig, metadataTopic } from "../storage/replica-logs.ts";
import type { RecoveryPlan, Survivor } from "./recovery-plan.ts";

const folderName = `${metadataTopic}-0`;
const notCopied = ["snapshots", formerVoterFile];

export class StoredMetadata {
  readonly survivor: Survivor;
  readonly #env: Env;
  readonly #directory: LogDirectory;
  readonly #storage: RaftStorage;
  readonly #folder: string;

  /** `paths`: directories of one node. Throws ForeignDirectoryError, or DiskError ELOCKED. */
  static async open(env: Env, paths: readonly string[]): Promise<StoredMetadata> {
    const path = metadataDirectoryIn(env, paths);
    const identity = readIdentity(env.disk, path)!;
    const otherPaths = paths.filter((other) => other !== path);
    const directory = await LogDirectory.open({ env, path, otherPaths, ...identity, onFailed: () => {} });
    let storage: RaftStorage | null = null;
    try {
      const log = directory.openLog({ topicName: metadataTopic, partition: 0 }, zeroUuid, metadataLogConfig);
      storage = await openStorage({ env, folder: `${path}/${folderName}`, ...identity, log });
      return new StoredMetadata(env, directory, storage, log);
    } catch (error) {
      await storage?.snapshots.close();
      await directory.close();
      throw error;
    }
  }

  private constructor(env: Env, directory: LogDirectory, storage: RaftStorage, log: ReplicaLog) {
    this.#env = env;
    this.#directory = directory;
    this.#storage = storage;
    this.#folder = `${directory.path}/${folderName}`;
    const formerVoter = storage.formerVoter === "emptied" ? null : storage.formerVoter;
    this.survivor = { ...directory.identity, ...replay(env, storage, log), formerVoter };
  }

  /** Makes this node the only voter. Resolves with the path of the copy of its old metadata. */
  async recover(plan: RecoveryPlan): Promise<string> {
    const copy = await this.#keepCopy();
    const image = recoveredImage(this.survivor.image, plan);
    const snapshot = { end: image.end, epoch: image.epoch, voters: [plan.voter], state: encodeImage(image) };
    await this.#storage.snapshots.save(snapshot, encodeSnapshot(snapshot, this.#env.codecs));
    return copy;
  }

  /** Lets the recovered cluster replace this node's metadata. Resolves with the path of its copy. */
  async rejoin(): Promise<string> {
    const copy = await this.#keepCopy();
    await markFormerVoter(this.#env.disk, this.#folder, generationOf(this.survivor.image.end), "rejoins");
    return copy;
  }

  async close(): Promise<void> {
    await this.#storage.snapshots.close();
    await this.#directory.close();
  }

  async #keepCopy(): Promise<string> {
    const { disk, kv, codecs } = this.#env;
    const { snapshot } = this.#storage;
    const reason = "this node's metadata as it was before `ottla cluster recover`";
    const aside = await this.#directory.aside.keep(folderName, reason, async (parent) => {
      restrictMetadataFolder(this.#env, parent);
      const path = `${parent}/${folderName}`;
      disk.makeDirectory(path);
      for (const name of disk.list(this.#folder).filter((one) => !notCopied.includes(one))) {
        const from = `${this.#folder}/${name}`;
        // Files that were due for deletion may disappear meanwhile.
        const bytes = disk.isDirectory(from) ? null : readWholeFile(disk, from);
        if (bytes !== null) await writeSyncedFile(disk, `${path}/${name}`, bytes);
      }
      await disk.syncDirectory(path);
      if (snapshot === null) return;
      const store = new SnapshotStore(await kv.open(`${path}/snapshots`), codecs);
      await store.save(snapshot, encodeSnapshot(snapshot, codecs)).finally(() => store.close());
    });
    return `${aside}/${folderName}`;
  }
}

function metadataDirectoryIn({ disk }: Env, paths: readonly string[]): string {
  const holders = paths.filter((path) => disk.isDirectory(`${path}/${folderName}`));
  if (holders.length === 1) return holders[0]!;
  throw new ForeignDirectoryError(
    holders.length === 0
      ? `there is no ${folderName} in ${paths.join(" or ")}; name the node's metadata.log.dir too`
      : `${holders.join(" and ")} each hold a ${folderName}; name only the one that the survivor used last`,
  );
}

/** Replays the whole log, because the lost majority may have committed any of its entries. */
function replay(
  { codecs }: Env,
  { snapshot, hardState }: RaftStorage,
  log: ReplicaLog,
): Pick<Survivor, "image" | "voters" | "term" | "changedAtMs"> {
  const draft = new ImageDraft(snapshot === null ? emptyImage : decodeImage(snapshot.state));
  let voters = snapshot?.voters ?? [];
  let epoch = snapshot?.epoch ?? 0;
  let changedAtMs: number | null = null;
  for (let from = log.startOffset; from < log.end; ) {
    const bytes = log.read({ from, upTo: log.end, maxBytes: limits.raftMessageBytesMax, minOneBatch: true });
    for (const { at } of walkBatches(bytes)) {
      from = batch.nextOffset(bytes, at);
      changedAtMs = batch.maxTimestamp(bytes, at);
      if (from <= (snapshot?.end ?? 0)) continue;
      epoch = batch.leaderEpoch(bytes, at);
      voters = votersInBatch(bytes, at, codecs) ?? voters;
      if (batch.isControl(bytes, at)) continue;
      for (const { offset, value } of readRecords(bytes, at, codecs))
        applyRecord(draft, decodeRecord(value!), offset);
    }
  }
  const { image } = draft.finish({ end: log.end, epoch });
  return { image, voters, term: Math.max(epoch, hardState.term), changedAtMs };
}
