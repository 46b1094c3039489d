// shell: gets the producer id of an idempotent producer from the cluster, at its first batch and when the
// epochs of an id are used up.
import { Backoff } from "../../base/backoff.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { asError, brokerError, ClientError, isRetriable } from "../errors.ts";
import type { ProducerIdentity } from "./batch.ts";
import type { ProducerSettings } from "./producer-options.ts";

export class Identity {
  readonly #cluster: Cluster;
  readonly #settings: ProducerSettings;
  readonly #env: ClientEnv;
  readonly #onChange: (refusal: Error | null) => void;
  #current: ProducerIdentity | null = null;
  #isRequesting = false;
  /** Why the last request failed. */
  lastProblem: Error | null = null;

  /** `onChange` is called with null when there is a new identity, or with a non-retriable error. */
  constructor(
    env: ClientEnv,
    cluster: Cluster,
    settings: ProducerSettings,
    onChange: (refusal: Error | null) => void,
  ) {
    this.#env = env;
    this.#cluster = cluster;
    this.#settings = settings;
    this.#onChange = onChange;
  }

  /**
   * Returns an identity whose id is not `usedUpProducerId`. If there is none, requests one and returns null.
   */
  get(usedUpProducerId: number): ProducerIdentity | null {
    if (this.#current !== null && this.#current.producerId !== usedUpProducerId) return this.#current;
    if (!this.#isRequesting) {
      this.#isRequesting = true;
      void this.#request();
    }
    return null;
  }

  async #request(): Promise<void> {
    const { retryBackoffMs: baseMs, retryBackoffMaxMs: maxMs } = this.#settings;
    const backoff = new Backoff({ baseMs, maxMs }, this.#env.random);
    try {
      while (!this.#cluster.isClosed) {
        try {
          this.#current = await this.#initProducerId();
          this.lastProblem = null;
          this.#isRequesting = false;
          this.#onChange(null);
          return;
        } catch (error) {
          this.lastProblem = asError(error);
          if (this.#cluster.isClosed) return;
          if (!isRetriable(error)) {
            this.#isRequesting = false;
            this.#onChange(asError(error));
            return;
          }
        }
        this.#cluster.requestRefresh();
        await this.#cluster.sleeper.sleep(backoff.nextMs());
      }
    } catch (error) {
      // Closing the client interrupts the sleep.
      if (!this.#cluster.isClosed) throw error;
    } finally {
      this.#isRequesting = false;
    }
  }

  async #initProducerId(): Promise<ProducerIdentity> {
    const body = { transactionalId: null, transactionTimeoutMs: this.#settings.requestTimeoutMs };
    const response = await this.#cluster.toAny(apis.InitProducerId, body);
    if (response.errorCode !== ErrorCode.NONE)
      throw brokerError("get a producer id", response.errorCode, response);
    if (response.producerId < 0) {
      throw new ClientError(
        "MALFORMED_ANSWER",
        `get a producer id: the broker returned ${response.producerId}`,
      );
    }
    return { producerId: response.producerId, epoch: response.producerEpoch };
  }
}
