// shell: deletes the objects of deleted topics, and of topics that have given up their tier. One broker does
// this for the cluster. A folder stays in the metadata until it is empty, so no crash leaves it behind.
import { StoreError } from "../../base/store-error.ts";
import { BrokerError } from "../../proto/errors.ts";
import { isActive } from "../metadata/image.ts";
import type { TieringDeps } from "./deps.ts";
import type { StoreLink } from "./store-link.ts";

/** Uploads that were in flight land meanwhile, and leaders find out whether the metadata is an old copy. */
const graceMs = 60_000;
const retryMs = 5_000;

export class RetiredFolders {
  readonly #deps: TieringDeps;
  readonly #link: StoreLink;
  /** When each folder's next attempt is due. */
  readonly #dueMs = new Map<string, number>();
  #isRunning = false;

  constructor(deps: TieringDeps, link: StoreLink) {
    this.#deps = deps;
    this.#link = link;
  }

  tick(nowMs: number): void {
    const { retiredTiers } = this.#deps.image();
    for (const folder of this.#dueMs.keys()) if (!retiredTiers.has(folder)) this.#dueMs.delete(folder);
    for (const folder of retiredTiers) if (!this.#dueMs.has(folder)) this.#dueMs.set(folder, nowMs + graceMs);
    const due = [...this.#dueMs].filter(([, dueMs]) => dueMs <= nowMs).map(([folder]) => folder);
    if (due.length > 0 && !this.#isRunning && this.#mayDelete) void this.#run(due);
  }

  get #mayDelete(): boolean {
    const { image, broker, settings } = this.#deps;
    const { brokers, storeMarker } = image();
    const able = [...brokers.values()].filter(
      (one) => isActive(one) && storeMarker.foundBy.includes(one.epoch),
    );
    const isChosen = Math.min(...able.map(({ id }) => id)) === broker.nodeId;
    return isChosen && this.#link.hasMarker && settings().mayDelete;
  }

  async #run(folders: readonly string[]): Promise<void> {
    this.#isRunning = true;
    for (const folder of folders) {
      try {
        await this.#empty(folder);
      } catch (error) {
        if (!(error instanceof StoreError || error instanceof BrokerError)) throw error;
        this.#dueMs.set(folder, this.#deps.clock.monotonicMs() + retryMs);
      }
    }
    this.#isRunning = false;
  }

  async #empty(folder: string): Promise<void> {
    const { clusterId, commit } = this.#deps;
    if (!this.#mayDelete) return;
    let count = 0;
    for await (const keys of this.#link.list({ prefix: `${clusterId}/${folder}/` })) {
      if (!this.#mayDelete) return;
      await this.#link.delete(keys);
      count += keys.length;
    }
    // Only a listing that finds nothing, in the right store, shows that the folder is empty.
    if (count > 0) return;
    await this.#link.requireMarker();
    await commit({ kind: "emptied", folder });
  }
}
