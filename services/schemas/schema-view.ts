// shell: a broker's copy of the registry's state. It reads committed records from the leader of _schemas:
// when a request needs the latest state, and otherwise once a second.
//
// Invariant: `state` is what the whole log said at some time. A compacted log that is read only in part may
// say something that was never true, so that is not published.
import type { Timer } from "../../base/ports/clock.ts";
import { SharedRounds } from "../../base/shared-rounds.ts";
import { sleep, withTimeout } from "../../base/with-timeout.ts";
import type { TopicImage } from "../../cluster/metadata/image.ts";
import { schemasTopic } from "../../cluster/metadata/schema-registry.ts";
import { BrokerError } from "../../proto/errors.ts";
import type { SchemaReadRequest, SchemaReadResponse, SchemaRecord } from "../../proto/peer/peer-api.ts";
import type { RegistryRecord } from "../../registry/core/exchange.ts";
import { replay } from "../../registry/core/replay.ts";
import { emptyState, type RegistryState } from "../../registry/core/state.ts";
import type { SlicedDecisions } from "../../registry/decisions/sliced-decisions.ts";
import { expectedError } from "../broker/lookups.ts";
import type { SchemaDeps } from "./schema-deps.ts";
import { callLeader, leaderOf, usableTopic } from "./schemas-topic.ts";

const followMs = 1_000;
const readTimeoutMs = 2_000;
export const retryMs = 50;

interface Progress {
  readonly state: RegistryState;
  /** The request for the next records. */
  readonly next: SchemaReadRequest;
}

const nothingRead: Progress = {
  state: emptyState,
  next: { topicId: "", offset: 0, lastEpoch: -1, purgedEnd: 0 },
};

interface ViewDeps extends SchemaDeps {
  readonly decisions: Pick<SlicedDecisions, "enqueue">;
}

export class SchemaView {
  readonly #deps: ViewDeps;
  readonly #readLocally: (request: SchemaReadRequest) => Promise<SchemaReadResponse>;
  readonly #rounds = new SharedRounds(() => this.#readToEnd());
  #read = nothingRead;
  #published = nothingRead;
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(deps: ViewDeps, readLocally: (request: SchemaReadRequest) => Promise<SchemaReadResponse>) {
    this.#deps = deps;
    this.#readLocally = readLocally;
  }

  get state(): RegistryState {
    return this.#published.state;
  }

  /** The log from which `state` was read, and the offset after its last record. */
  get position(): Pick<SchemaReadRequest, "topicId" | "offset"> {
    return this.#published.next;
  }

  /** Resolves once `state` has everything that was committed before this call. Rejects with BrokerError. */
  catchUpOnce(): Promise<void> {
    return this.#rounds.join();
  }

  /** Like `catchUpOnce`, but keeps trying until the deadline, which is a monotonic time. */
  async catchUp(deadlineMs: number): Promise<void> {
    const { clock } = this.#deps.env;
    let problem = new BrokerError("REQUEST_TIMED_OUT", `${schemasTopic} could not be read in time`);
    while (!this.#isStopped && clock.monotonicMs() < deadlineMs) {
      try {
        const round = this.#rounds.join().then(() => true);
        if (await withTimeout(clock, deadlineMs - clock.monotonicMs(), round)) return;
      } catch (error) {
        problem = expectedError(error);
        if (problem.errorName === "INVALID_CONFIG") break;
        await sleep(clock, retryMs);
      }
    }
    throw problem;
  }

  forget(): void {
    this.#read = nothingRead;
    this.#published = nothingRead;
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  async #readToEnd(): Promise<void> {
    const { config, env, connect } = this.#deps;
    for (;;) {
      const topic = await this.#confirmedTopic();
      if (topic === null) return this.forget();
      this.#followLater();
      const { topicId } = topic;
      const leader = leaderOf(topic);
      const before = this.#read;
      const request = before.next.topicId === topicId ? before.next : { ...nothingRead.next, topicId };
      const { records, isFromStart, isAtEnd, offset, lastEpoch, purgedEnd } = await callLeader(leader, () =>
        leader === config.nodeId
          ? this.#readLocally(request)
          : connect(leader).readSchemas(request, { timeoutMs: readTimeoutMs }),
      );
      const state = await this.#replayed(isFromStart ? emptyState : before.state, records);
      if (this.#isStopped) throw new BrokerError("BROKER_NOT_AVAILABLE", "this broker is stopping");
      // The registry was turned off meanwhile.
      if (this.#read !== before) continue;
      this.#read = { state, next: { topicId, offset, lastEpoch, purgedEnd } };
      if (isAtEnd) {
        this.#published = this.#read;
        return;
      }
      // A long log must not keep this thread from its other work.
      await new Promise<void>((resolve) => env.clock.endOfTurn(resolve));
    }
  }

  /** In slices, because the time that a record takes also depends on the size of the state. */
  async #replayed(base: RegistryState, records: readonly SchemaRecord[]): Promise<RegistryState> {
    const { env, decisions } = this.#deps;
    const md5 = (data: Uint8Array): Uint8Array => env.hashes.hash("md5", data);
    let at = 0;
    function* slice(isTimeUp: () => boolean): Generator<RegistryRecord> {
      do {
        const { key, value, isTombstone } = records[at++]!;
        yield { key, value: isTombstone ? null : value };
      } while (at < records.length && !isTimeUp());
    }
    let state = base;
    while (at < records.length)
      state = await decisions.enqueue((isTimeUp) => replay(state, slice(isTimeUp), md5));
    return state;
  }

  /** Null only if the controller confirms that there is none: another broker may just have created it. */
  async #confirmedTopic(): Promise<TopicImage | null> {
    const { metadata, leadership } = this.#deps;
    if (!metadata.isComplete) throw new BrokerError("BROKER_NOT_AVAILABLE", "this broker is starting");
    const topic = usableTopic(metadata.image);
    if (topic !== null) return topic;
    if (await leadership.catchUpWithController()) return usableTopic(metadata.image);
    throw new BrokerError("NOT_CONTROLLER", "this broker cannot reach the controller");
  }

  /** One timer at a time. It is renewed by the round that it starts, unless the registry is off by then. */
  #followLater(): void {
    if (this.#timer !== null || this.#isStopped) return;
    this.#timer = this.#deps.env.clock.after(followMs, () => {
      this.#timer = null;
      this.#rounds.join().catch((error: unknown) => {
        if (!(error instanceof BrokerError))
          this.#deps.env.log.error({ error: String(error) }, `cannot follow ${schemasTopic}`);
      });
    });
  }
}
