// shell: the producers whose batches are only in tiered storage. A log cannot rebuild their state from its
// segments, and a crash can invalidate all its snapshots, so the state has a file of its own.
//
// Invariant: that file is on stable storage before the segments below it are deleted, and before an empty log
// takes its first batch.
import { DiskError } from "../../base/disk-error.ts";
import { BrokerError } from "../../proto/errors.ts";
import { retryWhileDiskFull } from "./durability/atomic-file.ts";
import type { LogFolder } from "./log-folder.ts";
import type { SavedProducers } from "./replica-log.ts";
import type { Segment } from "./segments/segment.ts";
import { segmentHolding } from "./segments/segment-list.ts";

interface TieredLog {
  readonly config: { readonly isTiered?: boolean };
  readonly folder: LogFolder;
  readonly segments: readonly Segment[];
  readonly storedStart: number;
  readonly truncations: number;
  readonly isClosed: boolean;
}

interface Save {
  /** The segment that is to be the first. */
  readonly first: Segment;
  readonly truncations: number;
  snapshot(): Uint8Array;
  onSaved(): void;
}

export class TieredProducers implements SavedProducers {
  readonly #log: TieredLog;
  #isSaving = false;
  #next: Save | null = null;
  /** The empty segment for which the leader's state was saved and loaded. */
  #heir: Segment | null = null;

  constructor(log: TieredLog) {
    this.#log = log;
  }

  below(offset: number): Uint8Array {
    return this.#log.folder.producersBelow(offset);
  }

  saveBelow(offset: number, raiseStart: () => void): void {
    const { config, segments, truncations } = this.#log;
    const first = segmentHolding(segments, offset);
    if (config.isTiered !== true || first === segments[0]) raiseStart();
    else this.#add({ first, truncations, snapshot: () => this.below(first.baseOffset), onSaved: raiseStart });
  }

  inherit(snapshot: Uint8Array): boolean {
    const { folder, segments, truncations } = this.#log;
    const first = segments[0]!;
    if (this.#heir === first) return true;
    if (this.#isSaving) return false;
    folder.guard(() => folder.removeSnapshots());
    const copy = Uint8Array.from(snapshot);
    const onSaved = (): void => {
      folder.guard(() => folder.reloadProducers(segments));
      this.#heir = first;
    };
    this.#add({ first, truncations, snapshot: () => copy, onSaved });
    return false;
  }

  #add(save: Save): void {
    this.#next = save;
    if (!this.#isSaving) void this.#saveAll();
  }

  async #saveAll(): Promise<void> {
    this.#isSaving = true;
    for (let save = this.#next; save !== null; save = this.#next) {
      this.#next = null;
      try {
        await this.#save(save);
      } catch (error) {
        // After a BrokerError, the directory already knows of the failure.
        if (error instanceof BrokerError) continue;
        if (!(error instanceof DiskError)) throw error;
        if (!this.#log.isClosed) this.#log.folder.directory.failed(error);
      }
    }
    this.#isSaving = false;
  }

  async #save({ first, truncations, snapshot, onSaved }: Save): Promise<void> {
    const log = this.#log;
    const { folder, storedStart } = log;
    const isOutdated = (): boolean =>
      log.isClosed || log.truncations !== truncations || !log.segments.includes(first);
    if (isOutdated()) return;
    // The file of the first segment may be the only copy, and must not be overwritten.
    if (first !== log.segments[0] || first.isEmpty) {
      const bytes = snapshot();
      await retryWhileDiskFull(folder.env.clock, async () => {
        if (!isOutdated()) await folder.writeInherited(first.baseOffset, bytes);
      });
      if (isOutdated()) return;
      // The folder is synced, so a crash cannot bring back the segments below that start.
      folder.removeInheritedBefore(storedStart);
    }
    onSaved();
  }
}
