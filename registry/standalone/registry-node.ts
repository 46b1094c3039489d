// shell: one node of a registry that runs outside the brokers, against any Kafka cluster.
//
// Every node follows the topic (`SchemasTopic`) and serves reads itself. A group chooses one node to write
// (`Election`, `FencedWriter`), and the others forward to it. `serve.ts` puts HTTP in front.
import type { Env } from "../../base/ports/env.ts";
import { sleep } from "../../base/with-timeout.ts";
import { asError, isRetriable } from "../../client/core.ts";
import { BrokerError } from "../../proto/errors.ts";
import type { RegistryDecision, RegistryRequest, RegistryResponse } from "../core/exchange.ts";
import { errorCodes, errorResponse } from "../core/responses.ts";
import { classify } from "../core/routes.ts";
import type { RegistryState } from "../core/state.ts";
import { SlicedDecisions } from "../decisions/sliced-decisions.ts";
import { type ChosenWriter, Election } from "./election.ts";
import { FencedWriter, notWritten, type WriteResult } from "./fenced-writer.ts";
import { type NodeDeps, SchemasTopic } from "./schemas-topic.ts";

const retryMs = 200;
/** A node responds with these before it has looked at a write. */
const notTheWriter = [errorCodes.noLeader, errorCodes.behind];
/** The core ignores parameters that it does not know. */
export const forwardedMark = "ottlaForwarded";

/** Sends a request to another node, with the credentials of its caller. Rejects if no response arrives. */
export type Forward = (url: string, request: RegistryRequest) => Promise<RegistryResponse>;

export interface RegistryNodeDeps extends NodeDeps {
  readonly env: NodeDeps["env"] & Pick<Env, "threads">;
  readonly groupId: string;
  /** Where other nodes reach this one. */
  readonly url: string;
  /** For a new topic. Null means up to three. */
  readonly replicationFactor: number | null;
}

function wasRefused(error: unknown): boolean {
  const { code, cause } = error as { code?: string; cause?: { code?: string } };
  return (cause?.code ?? code) === "ECONNREFUSED";
}

export class RegistryNode {
  readonly #deps: RegistryNodeDeps;
  readonly #decisions: SlicedDecisions;
  readonly #topic: SchemasTopic;
  readonly #writer: FencedWriter;
  readonly #election: Election;
  #chosen: ChosenWriter | null = null;
  #clusterId = "";
  #phase: "starting" | "serving" | "stopping" = "starting";

  constructor(deps: RegistryNodeDeps) {
    this.#deps = deps;
    const md5 = (data: Uint8Array): Uint8Array => deps.env.hashes.hash("md5", data);
    this.#decisions = new SlicedDecisions(deps.env, { md5, clusterId: () => this.#clusterId });
    this.#topic = new SchemasTopic(deps);
    this.#writer = new FencedWriter(deps, this.#topic);
    this.#election = new Election({ ...deps, onChosen: (writer) => this.#onChosen(writer) });
  }

  get isWriter(): boolean {
    return this.#chosen?.isSelf ?? false;
  }

  /** Resolves when the node has joined its group and read the topic, or has been closed. */
  async start(): Promise<void> {
    const { env, topic, replicationFactor } = this.#deps;
    this.#clusterId = await this.#topic.open(replicationFactor);
    await this.#election.start();
    while (this.#phase === "starting") {
      try {
        if (this.#chosen !== null) {
          await this.#topic.catchUp();
          break;
        }
      } catch (error) {
        if (!isRetriable(error)) throw error;
        env.log.info({ reason: asError(error).message }, "still reading the schemas");
      }
      await sleep(env.clock, 20);
    }
    if (this.#phase === "starting") this.#phase = "serving";
    const { skipped } = this.#topic.state;
    if (skipped > 0)
      env.log.warn({ topic, skipped }, "skipped records that are damaged or of an unknown type");
  }

  async handle(request: RegistryRequest, forward: Forward): Promise<RegistryResponse> {
    if (this.#phase !== "serving")
      return errorResponse(errorCodes.behind, `This node is ${this.#phase}.`, request);
    const { kind, subject } = classify(request);
    if (kind === "write") return await this.#write(request, forward);
    const read = async (): Promise<RegistryResponse> =>
      (await this.#decide(this.#topic.state, request)).response;
    if (kind !== "fresh") {
      const response = await read();
      if (kind === "fixed" || response.status === 200) return response;
    }
    try {
      // For a consumer, an unknown id or guid makes a record invalid.
      await (kind === "memory" && subject === null ? this.#topic.catchUpWithProof() : this.#topic.catchUp());
    } catch (error) {
      const message = `This node may be behind, because ${asError(error).message}. Try again.`;
      return errorResponse(errorCodes.behind, message, request);
    }
    return await read();
  }

  async close(): Promise<void> {
    this.#phase = "stopping";
    this.#decisions.stop();
    await this.#writer.resign();
    await Promise.all([this.#election.close(), this.#topic.close()]);
  }

  async #decide(state: RegistryState, request: RegistryRequest): Promise<RegistryDecision> {
    const { env, timeoutMs } = this.#deps;
    try {
      return await this.#decisions.decide(() => state, request, env.clock.monotonicMs() + timeoutMs);
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      const message = `Nothing was changed: ${error.message}.`;
      return { records: [], response: errorResponse(errorCodes.timeout, message, request) };
    }
  }

  #onChosen(writer: ChosenWriter): void {
    if (this.#phase === "stopping") return;
    if (writer.url !== this.#chosen?.url)
      this.#deps.env.log.info({ writer: writer.url }, "the writer is chosen");
    this.#chosen = writer;
    if (writer.isSelf) {
      this.#writer.takeOver();
      void this.#topic.writers.announce(
        writer.url,
        () => this.#chosen === writer && this.#phase !== "stopping",
      );
    } else void this.#writer.resign();
  }

  async #write(request: RegistryRequest, forward: Forward): Promise<RegistryResponse> {
    const { env, timeoutMs } = this.#deps;
    const deadlineMs = env.clock.monotonicMs() + 2 * timeoutMs;
    const isForwarded = new URLSearchParams(request.query).has(forwardedMark);
    for (;;) {
      let result: WriteResult;
      if (this.isWriter)
        result = await this.#writer.write((state) => this.#decide(state, request), deadlineMs);
      else if (isForwarded)
        return errorResponse(errorCodes.noLeader, "This node is not the writer.", request);
      else result = await this.#forward(request, forward);
      const isOver = this.#phase !== "serving" || env.clock.monotonicMs() > deadlineMs;
      if (!result.isRepeatable || isOver) return result.response;
      await sleep(env.clock, retryMs);
    }
  }

  async #forward(request: RegistryRequest, forward: Forward): Promise<WriteResult> {
    const { url } = this.#chosen!;
    if (!this.#topic.writers.has(url)) {
      const { groupId, topic } = this.#deps;
      const reason = `the group ${groupId} has chosen ${url}, which has not written to ${topic}`;
      return notWritten(errorCodes.noLeader, reason);
    }
    try {
      const response = await forward(url, { ...request, query: `${request.query}&${forwardedMark}=true` });
      if (notTheWriter.some((code) => response.body.startsWith(`{"error_code":${code},`))) {
        return notWritten(errorCodes.noLeader, "the nodes have not agreed on a writer yet");
      }
      // Lets this node's next read see the change.
      if (response.status === 200) await this.#topic.catchUp().catch(() => {});
      return { response, isRepeatable: false };
    } catch (error) {
      const message = `The writer at ${url} did not respond (${asError(error).message}). Repeat the request.`;
      // If a delete has arrived, repeating it would report a 404, or delete the next `latest`.
      const isRepeatable = request.method !== "DELETE" || wasRefused(error);
      return { response: errorResponse(errorCodes.forwarding, message), isRepeatable };
    }
  }
}
