// test: asks every broker for the ends of partitions, whether it leads them or not. Clients soon leave a
// leader that was cut off or paused, so they rarely see what it reports.
import type { ClientEnv } from "../../base/ports/env.ts";
import { sleep } from "../../base/with-timeout.ts";
import { listOffsetsAt } from "../../client/cluster/list-offsets.ts";
import { Connection } from "../../client/connection/connection.ts";
import { ClientError } from "../../client/errors.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import type { CheckCounts } from "./invariants.ts";
import { kafkaPort } from "./sim-node.ts";
import { safeTopic } from "./workload.ts";

const intervalMs = 200;
const settings = { clientId: "probes ends", connectTimeoutMs: 1_000, requestTimeoutMs: 6_000 };

interface EndProbesOptions {
  readonly env: ClientEnv;
  readonly checks: CheckCounts;
  /** The names of the brokers' machines. */
  readonly hosts: readonly string[];
  /** By partition: the highest high watermark that any leader has had. */
  readonly committedEnds: () => readonly number[];
  readonly onViolation: (violation: unknown) => void;
}

export class EndProbes {
  readonly #options: EndProbesOptions;
  #running: Promise<unknown> = Promise.resolve();
  #isOver = false;

  constructor(options: EndProbesOptions) {
    this.#options = options;
  }

  begin(): void {
    const { hosts, onViolation } = this.#options;
    this.#running = Promise.all(hosts.map((host) => this.#keepProbing(host).catch(onViolation)));
  }

  async end(): Promise<void> {
    this.#isOver = true;
    await this.#running;
  }

  async #keepProbing(host: string): Promise<void> {
    const { env, onViolation } = this.#options;
    for (; !this.#isOver; await sleep(env.clock, intervalMs)) {
      const connection = await Connection.open(env, { host, port: kafkaPort }, settings).catch(() => null);
      if (connection === null) continue;
      let isBroken = false;
      // Probes do not wait for each other, so that a paused broker finds recent ones when it resumes.
      for (; !isBroken && !this.#isOver; await sleep(env.clock, intervalMs)) {
        this.#probe(host, connection).catch((error: unknown) => {
          if (error instanceof ClientError) isBroken = true;
          else onViolation(error);
        });
      }
      connection.close();
    }
  }

  async #probe(host: string, connection: Connection): Promise<void> {
    const { checks, committedEnds } = this.#options;
    const committed = committedEnds();
    const partitions = committed.map((_, partitionIndex) => ({
      partitionIndex,
      currentLeaderEpoch: -1,
      timestamp: listOffsetsAt.latest,
    }));
    const request = { replicaId: -1, topics: [{ name: safeTopic, partitions }] };
    const { topics } = await connection.request(apis.ListOffsets, request);
    for (const { partitionIndex, errorCode, offset } of topics[0]!.partitions) {
      if (errorCode !== ErrorCode.NONE) continue;
      const least = committed[partitionIndex]!;
      checks.hold(
        "client: a reported end includes all that was committed before the request",
        offset >= least,
        () => `${host} reported ${offset} for ${safeTopic}-${partitionIndex}; ${least} was committed`,
      );
    }
  }
}
