// shell: writes the decisions of a standalone registry, one at a time and each in a transaction.
//
// All nodes use one transactional id, so a new writer fences the previous one and aborts its transaction. In
// addition, a transaction commits only if the log has nothing between the state that it was decided on and
// its first record. So a decision is never based on a stale state, even if two nodes think that they write.
import { Mailbox } from "../../base/mailbox.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { asError, ClientError } from "../../client/core.ts";
import { ProducerClient } from "../../client/shells.ts";
import type { RegistryDecision, RegistryResponse } from "../core/exchange.ts";
import { takeOverRecords } from "../core/records.ts";
import { errorCodes, errorResponse, textResponse } from "../core/responses.ts";
import type { RegistryState } from "../core/state.ts";
import type { NodeDeps, SchemasTopic } from "./schemas-topic.ts";

/** An abandoned transaction holds back every node's reads until it is aborted. */
const transactionTimeoutMs = 20_000;

type Decide = (state: RegistryState) => RegistryDecision | Promise<RegistryDecision>;

/** `isRepeatable` means that another attempt is safe, and may succeed. */
export interface WriteResult {
  readonly response: RegistryResponse;
  readonly isRepeatable: boolean;
}

/** The header of a response to a request that has written records, or may have. Nodes audit by it. */
export const changeHeader = "x-ottla-change";

function asChange(response: RegistryResponse): WriteResult {
  const headers = { ...response.headers, [changeHeader]: "true" };
  return { response: { ...response, headers }, isRepeatable: false };
}

export function notWritten(code: number, reason: string): WriteResult {
  return { response: errorResponse(code, `Nothing was changed, because ${reason}.`), isRepeatable: true };
}

export class FencedWriter {
  readonly #deps: NodeDeps;
  readonly #topic: SchemasTopic;
  #isChosen = false;
  #producer: ProducerClient | null = null;
  readonly #mailbox = new Mailbox({ name: "schema writer" });

  constructor(deps: NodeDeps, topic: SchemasTopic) {
    this.#deps = deps;
    this.#topic = topic;
  }

  /** Fences the previous writer at once, since its open transaction would hold back reads. */
  takeOver(): void {
    this.#isChosen = true;
    const decide: Decide = (state) => ({ records: takeOverRecords(state), response: textResponse(200, "") });
    this.write(decide, Number.POSITIVE_INFINITY).catch((error) => this.#deps.onError(asError(error)));
  }

  /** Resolves when the write in progress has ended. */
  async resign(): Promise<void> {
    this.#isChosen = false;
    await this.#mailbox.post(() => this.#dropProducer());
  }

  /** Does not begin after `deadlineMs`. Rejects only if `decide` throws. */
  write(decide: Decide, deadlineMs: number): Promise<WriteResult> {
    return this.#mailbox.post(async () => {
      if (!this.#isChosen) return notWritten(errorCodes.noLeader, "this node is no longer the writer");
      if (this.#deps.env.clock.monotonicMs() > deadlineMs) {
        return notWritten(errorCodes.timeout, "earlier requests took too long");
      }
      let producer: ProducerClient;
      try {
        producer = await this.#openProducer();
        await this.#topic.catchUp();
      } catch (error) {
        return notWritten(errorCodes.storage, await this.#failed(error));
      }
      const { state } = this.#topic;
      const decision = await decide(state);
      if (decision.records.length === 0) return { response: decision.response, isRepeatable: false };
      return await this.#commit(producer, state, decision);
    });
  }

  async #commit(
    producer: ProducerClient,
    basis: RegistryState,
    decision: RegistryDecision,
  ): Promise<WriteResult> {
    const { topic } = this.#deps;
    let mayBeCommitted = false;
    try {
      const transaction = producer.beginTransaction();
      const sent = decision.records.map((record) => transaction.send({ topic, partition: 0, ...record }));
      const deliveries = await this.#inTime(Promise.all(sent));
      const first = deliveries[0]!.offset;
      if (first < 0) throw new Error("the broker did not report the offset of a record");
      await this.#topic.readUpTo(first);
      if (this.#topic.state !== basis) throw new Error(`another registry has written to ${topic}`);
      mayBeCommitted = true;
      await this.#inTime(transaction.commit());
      // Lets this node's next read see the change. It is committed, whether or not that succeeds.
      await this.#topic.readUpTo(deliveries.at(-1)!.offset + 1).catch(() => {});
      return asChange(decision.response);
    } catch (error) {
      const reason = await this.#failed(error);
      if (!mayBeCommitted) return notWritten(errorCodes.storage, reason);
      const message = `The change may or may not have been stored, because ${reason}. Repeat the request.`;
      return asChange(errorResponse(errorCodes.storage, message));
    }
  }

  async #openProducer(): Promise<ProducerClient> {
    if (this.#producer !== null) return this.#producer;
    const { env, connection, topic } = this.#deps;
    const transactionalId = `ottla-schemas-${topic}`;
    this.#producer = new ProducerClient(env, {
      ...connection,
      transactionalId,
      transactionTimeoutMs,
      lingerMs: 0,
    });
    await this.#inTime(this.#producer.initTransactions());
    return this.#producer;
  }

  /** The next write starts with a new producer, which ends the transaction of this one. */
  async #failed(error: unknown): Promise<string> {
    const reason = asError(error).message;
    if (this.#isChosen) this.#deps.env.log.warn({ reason }, "the registry could not write");
    await this.#dropProducer();
    return reason;
  }

  async #dropProducer(): Promise<void> {
    const producer = this.#producer;
    this.#producer = null;
    await producer?.close({ timeoutMs: 1_000 });
  }

  #inTime<T>(work: Promise<T>): Promise<T> {
    const { env, timeoutMs } = this.#deps;
    return withTimeout(env.clock, timeoutMs, work, (): never => {
      throw new ClientError("TIMED_OUT", `the cluster did not respond within ${timeoutMs} ms`);
    });
  }
}
