// The canary of `ottla watch` and of the console: writes a small record with acks=all ten times a
// second to a topic of its own, one after the other, and measures how long each one waits. It creates the
// topic if it does not exist, and again if it is deleted.

import { setTimeout as sleep } from "node:timers/promises";
import { messageOf } from "../../../base/message-of.ts";
import { realCodecs } from "../../../base/real/codecs.ts";
import { createTopicIfMissing } from "../../../client/admin/ensure-topic.ts";
import { nodeCount } from "../../../client/core.ts";
import type { Admin } from "../../../client/index.ts";
import { ErrorCode, errorName } from "../../../proto/errors.ts";
import type { CanaryListener, StartCanary } from "../../console/server/options.ts";
import { isDenied } from "../../operations/canary/failover.ts";
import { OneWriter, type WriterInput } from "../../operations/canary/one-writer.ts";
import { makeBatch, makeProduceFrame, produceVersions } from "../../operations/canary/produce-frame.ts";
import type { WireConfig } from "../../operations/canary/wire.ts";
import { canaryTopic } from "../../operations/tool-topics.ts";
import { CanaryStrip } from "./observations.ts";
import type { CanaryState } from "./state.ts";

const pauseMs = 100;
/** The records are not needed later. */
const keptMs = 60_000;
/**
 * Pause before a retry: a fraction of the time since the first failure. It also bounds the error of the
 * measured wait.
 */
const retryMs = { least: 5, most: 500, share: 0.05 };
/** Pause after the topic was created, or could not be created. */
const createdPauseMs = 100;
const notCreatedPauseMs = 1_000;

export const startCanary: StartCanary = (admin, connection, listener) =>
  new Canary(admin, connection, listener);

export class Canary {
  readonly #listener: CanaryListener | undefined;
  readonly #admin: Admin;
  readonly #strip = new CanaryStrip();
  readonly #ends = new AbortController();
  readonly #writer: OneWriter;
  #refusedSinceMs: number | null = null;
  #problem: string | null = null;

  /** `connection.bootstrap` lists every broker, because any of them may have to name the new leader. */
  constructor(admin: Admin, connection: WireConfig, listener?: CanaryListener) {
    this.#listener = listener;
    this.#admin = admin;
    this.#writer = new OneWriter(connection, canaryTopic, this.#writes());
  }

  state(nowMs: number): CanaryState {
    return { topic: canaryTopic, ...this.#strip.state(nowMs), trouble: this.#problem };
  }

  /** Waits for pending admin requests. The topic stays, because other watchers can use it. */
  async stop(): Promise<void> {
    this.#ends.abort();
    await this.#writer.stop();
  }

  async #refused(errorCode: number): Promise<void> {
    const nowMs = performance.now();
    this.#refusedSinceMs ??= nowMs;
    const { least, most, share } = retryMs;
    let waitMs = Math.min(most, Math.max(least, share * (nowMs - this.#refusedSinceMs)));
    if (errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) {
      this.#problem = await this.#createTopic();
      waitMs = this.#problem === null ? createdPauseMs : notCreatedPauseMs;
    } else this.#problem = errorCode === 0 ? "no broker reports a leader" : errorName(errorCode);
    if (this.#problem !== null) this.#listener?.refused(this.#problem);
    if (errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED)
      this.#listener?.denied(`This login may not write to the topic ${canaryTopic}.`);
    await sleep(waitMs, undefined, { signal: this.#ends.signal }).catch(() => undefined);
  }

  /** Returns null if the topic exists, else the reason. */
  async #createTopic(): Promise<string | null> {
    try {
      const { brokers } = await this.#admin.describeCluster();
      const replicationFactor = Math.min(3, nodeCount(brokers));
      const configs = {
        "min.insync.replicas": String(Math.min(2, replicationFactor)),
        "retention.ms": String(keptMs),
        "segment.ms": String(keptMs),
      };
      await createTopicIfMissing(this.#admin, {
        name: canaryTopic,
        partitions: 1,
        replicationFactor,
        configs,
      });
      return null;
    } catch (error) {
      if (isDenied(error)) this.#listener?.denied(`This login may not create the topic ${canaryTopic}.`);
      return messageOf(error);
    }
  }

  #writes(): WriterInput {
    const strip = this.#strip;
    const listener = this.#listener;
    return {
      pauseMs,
      frame() {
        const now = Date.now();
        strip.sent(now);
        listener?.sent(now);
        // Each record needs its own timestamp, because retention is based on it.
        const batch = makeBatch({ records: 1, valueBytes: 10 }, realCodecs, now);
        const version = produceVersions.min;
        return makeProduceFrame({ topic: canaryTopic, partition: 0, acks: -1, version, batch });
      },
      acknowledged: () => {
        const now = Date.now();
        strip.acknowledged(now);
        listener?.acknowledged(now);
        this.#refusedSinceMs = null;
        this.#problem = null;
      },
      refused: (errorCode) => this.#refused(errorCode),
    };
  }
}
