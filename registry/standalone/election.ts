// shell: a consumer group that chooses the node that writes. It assigns no partitions: its leader only tells
// every member who the writer is. Safety does not depend on it; it keeps nodes from fencing each other.
import { randomUuid } from "../../base/uuid.ts";
import { sleep } from "../../base/with-timeout.ts";
import { type Assignor, asError, hasBrokerCode, isRetriable } from "../../client/core.ts";
import { ConsumerClient, isHttpUrl, readMemberData } from "../../client/shells.ts";
import type { NodeDeps } from "./schemas-topic.ts";

const sessionTimeoutMs = 10_000;
const retryMs = 200;

export interface ChosenWriter {
  readonly url: string;
  readonly isSelf: boolean;
}

interface Claim {
  readonly node: string;
  readonly url: string;
  /** The last generation in which this node was the writer, or -1. */
  readonly writerIn: number;
}

function readClaim(data: Uint8Array | null): Claim | null {
  const isValid = ({ node, url, writerIn }: Claim): boolean =>
    typeof node === "string" && Number.isInteger(writerIn) && isHttpUrl(url);
  const claim = readMemberData(data, isValid);
  return claim && { node: claim.node, url: claim.url, writerIn: claim.writerIn };
}

export interface ElectionDeps extends NodeDeps {
  readonly groupId: string;
  /** Where other nodes reach this one. */
  readonly url: string;
  /** Called after each rebalance. */
  readonly onChosen: (writer: ChosenWriter) => void;
}

function assignorOf({ env, topic, url, onChosen }: ElectionDeps): Assignor {
  const node = randomUuid(env.random);
  let isWriter = false;
  let chosen: Claim | undefined;
  return {
    // The broker refuses a member whose name differs, so two registries cannot end up in one group.
    name: `ottla-schemas:${topic}`,
    rebalance: "eager",
    userData: ({ lastGenerationId }) =>
      Buffer.from(JSON.stringify({ node, url, writerIn: isWriter ? Math.max(0, lastGenerationId) : -1 })),
    assign: ({ members }) => {
      const claims = members.flatMap(({ userData }) => readClaim(userData) ?? []);
      chosen = claims.sort((one, other) => other.writerIn - one.writerIn)[0];
      return new Map(members.map(({ memberId }) => [memberId, []]));
    },
    assignmentData: () => (chosen === undefined ? null : Buffer.from(JSON.stringify(chosen))),
    onAssignment: (_partitions, data) => {
      const writer = readClaim(data);
      if (writer === null) return;
      isWriter = writer.node === node;
      onChosen({ url: writer.url, isSelf: isWriter });
    },
  };
}

export class Election {
  readonly #deps: ElectionDeps;
  readonly #consumer: ConsumerClient;
  #isClosed = false;
  #running: Promise<void> = Promise.resolve();

  constructor(deps: ElectionDeps) {
    this.#deps = deps;
    this.#consumer = new ConsumerClient(deps.env, {
      ...deps.connection,
      groupId: deps.groupId,
      groupProtocol: "classic",
      assignors: [assignorOf(deps)],
      autoCommit: false,
      sessionTimeoutMs,
      // A leader that is cut off may still be writing.
      disconnectGraceMs: 0,
      rebalanceTimeoutMs: sessionTimeoutMs,
      heartbeatIntervalMs: 1_000,
    });
  }

  async start(): Promise<void> {
    await this.#consumer.subscribe([this.#deps.topic]);
    this.#running = this.#stayInGroup();
  }

  /** Leaves the group, so that another node takes over at once. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#consumer.close();
    await this.#running;
  }

  async #stayInGroup(): Promise<void> {
    const { env, groupId, onError } = this.#deps;
    while (!this.#isClosed) {
      try {
        // No batch ever arrives, but the iteration reports the group's errors.
        await this.#consumer.batches().next();
      } catch (error) {
        if (this.#isClosed) return;
        if (hasBrokerCode(error, "INCONSISTENT_GROUP_PROTOCOL")) {
          const who = "Confluent's registry, a registry on another topic, or consumers";
          return onError(
            new Error(`the group ${groupId} is in use by ${who}; stop them first`, { cause: error }),
          );
        }
        if (!isRetriable(error)) return onError(asError(error));
        await sleep(env.clock, retryMs);
      }
    }
  }
}
