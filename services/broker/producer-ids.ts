// shell: ids for idempotent and transactional producers. The controller gives each broker its own blocks of
// positions, which proto/producer-ids.ts turns into ids.
//
// Source: KIP-98, KIP-730 (blocks)
import type { Uuid } from "../../base/uuid.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import type { AllocateProducerIdsResponse } from "../../proto/peer/peer-api.ts";
import { isIssuedBetween, producerIdAt } from "../../proto/producer-ids.ts";

const allocationTimeoutMs = 5000;

/** The active controller. */
interface IdSource {
  allocateProducerIds(options: { readonly timeoutMs: number }): Promise<AllocateProducerIdsResponse>;
}

export class ProducerIds {
  readonly #controller: IdSource;
  readonly #clusterId: Uuid;
  /** The positions that the cluster is known to have given out while this process was running. */
  readonly #recent = { start: Number.POSITIVE_INFINITY, end: 0 };
  #next = 0;
  #end = 0;
  /** All callers wait for the same allocation. */
  #allocating: Promise<void> | null = null;

  constructor(controller: IdSource, clusterId: Uuid) {
    this.#controller = controller;
    this.#clusterId = clusterId;
  }

  /** Takes the controller's next position, but only from metadata that is up to date. */
  notePosition(position: number): void {
    this.#recent.start = Math.min(this.#recent.start, position);
    this.#recent.end = Math.max(this.#recent.end, position);
  }

  /** True if the id was issued since this process started, and thus after any recovery or restore. */
  isRecent(id: number): boolean {
    const { start, end } = this.#recent;
    return start < end && isIssuedBetween(this.#clusterId, id, start, end);
  }

  /** Rejects with COORDINATOR_LOAD_IN_PROGRESS, REQUEST_TIMED_OUT. */
  async take(): Promise<number> {
    // Other callers that waited for the same block may have used all of it.
    while (this.#next >= this.#end) {
      this.#allocating ??= this.#allocate().finally(() => {
        this.#allocating = null;
      });
      await this.#allocating;
    }
    return producerIdAt(this.#clusterId, this.#next++);
  }

  async #allocate(): Promise<void> {
    const block = await this.#controller.allocateProducerIds({ timeoutMs: allocationTimeoutMs });
    // Clients retry after this error, whatever the controller's error was.
    if (block.errorCode !== ErrorCode.NONE) throw new BrokerError("COORDINATOR_LOAD_IN_PROGRESS");
    this.#next = block.firstProducerId;
    this.#end = block.firstProducerId + block.count;
    this.notePosition(this.#next);
    this.notePosition(this.#end);
  }
}
