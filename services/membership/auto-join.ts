// shell: makes this controller a voter of the metadata log when it is not one
// (controller.quorum.auto.join.enable). A controller that has lost its disk first removes its old entry from
// the voters. Both are requests to the leader, which may refuse them, as it may refuse those of an operator.
//
// Invariants: it asks only while the leader reaches this node under its id and directory id. So a second node
// that has the same id by mistake does not replace the first one while that is reachable. A voter that was
// removed while its process runs is not added again.
//
// Source: KIP-853, KIP-1186
import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { Env } from "../../base/ports/env.ts";
import type { Log } from "../../base/ports/log.ts";
import type { Uuid } from "../../base/uuid.ts";
import type { RaftNode } from "../../cluster/raft/driver/raft-node.ts";
import type { RaftStatus } from "../../cluster/raft/driver/raft-status.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import { type ApiDefinition, apis, type ResponseOf } from "../../proto/kafka/apis.ts";
import { decodeMessage, encodeMessage } from "../../proto/kafka/codec.ts";
import type { Input } from "../../proto/kafka/schema.ts";
import type { ControllerPort } from "../broker/deps.ts";
import type { HostPort } from "../config/listeners.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { metadataTopic } from "../storage/replica-logs.ts";

/** Null: this node does not join automatically. */
export function startAutoJoin(
  config: Pick<NodeConfig, "nodeId" | "isController" | "autoJoin" | "electionTimeoutMs">,
  deps: {
    env: Pick<Env, "clock" | "log">;
    raft: Pick<RaftNode, "status">;
    controller: Pick<ControllerPort, "forward">;
    directoryId: Uuid;
    address: HostPort;
    isRegistered: () => boolean;
  },
): AutoJoin | null {
  if (!config.isController || !config.autoJoin) return null;
  const { env, raft, controller, address, directoryId, isRegistered } = deps;
  const join = new AutoJoin({
    nodeId: config.nodeId,
    directoryId,
    address,
    clock: env.clock,
    log: env.log,
    intervalMs: config.electionTimeoutMs,
    status: () => raft.status(),
    isRegistered,
    forward: (request) => controller.forward(request),
  });
  join.start();
  return join;
}

interface AutoJoinOptions {
  readonly nodeId: number;
  readonly directoryId: Uuid;
  /** Where other nodes connect. */
  readonly address: HostPort;
  readonly clock: Clock;
  readonly log: Log;
  /** The time between checks. */
  readonly intervalMs: number;
  /** Null before Raft has started. */
  status(): RaftStatus | null;
  /** For a node that is also a broker: the controller accepted it, so no other node runs with its id. */
  isRegistered(): boolean;
  readonly forward: ControllerPort["forward"];
}

const voterApiVersion = 0;
const describeQuorumVersion = 2;
const requestTimeoutMs = 5_000;
const catchUpMs = 60_000;

type QuorumMembers = ResponseOf<"DescribeQuorum">["topics"][number]["partitions"][number]["observers"];

export class AutoJoin {
  readonly #options: AutoJoinOptions;
  #timer: Timer | null = null;
  #isStopped = false;
  #wasVoter = false;
  /** The end of the metadata log when this process started. */
  #logEndAtStart = 0;
  #lastProblem = "";

  constructor(options: AutoJoinOptions) {
    this.#options = options;
  }

  /** Call once Raft has started. */
  start(): void {
    this.#logEndAtStart = this.#options.status()?.logEnd ?? 0;
    this.#schedule();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #schedule(): void {
    if (this.#isStopped) return;
    this.#timer = this.#options.clock.after(this.#options.intervalMs, () => void this.#check());
  }

  async #check(): Promise<void> {
    try {
      if (this.#shouldJoin()) await this.#join();
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      this.#logProblem(error.message);
    }
    this.#schedule();
  }

  /** Decides by a committed set of voters, not by the configured one. */
  #shouldJoin(): boolean {
    const status = this.#options.status();
    if (status === null || !status.votersAreRecorded) return false;
    // The log shows whether this node was added and removed since the last check.
    this.#wasVoter ||= status.isVoter || status.lastVoterOffset >= this.#logEndAtStart;
    return !this.#wasVoter && status.leaderId >= 0 && this.#options.isRegistered();
  }

  async #join(): Promise<void> {
    const { nodeId, directoryId, log } = this.#options;
    const { voters, observers } = await this.#describeQuorum();
    const isObserver = observers.some(
      ({ replicaId, replicaDirectoryId }) => replicaId === nodeId && replicaDirectoryId === directoryId,
    );
    if (!isObserver || this.#isStopped) return;
    const previous = voters.find(({ replicaId }) => replicaId === nodeId);
    if (previous !== undefined) {
      if (previous.replicaDirectoryId === directoryId) return;
      const directories = { lost: previous.replicaDirectoryId, new: directoryId };
      log.info(directories, "this controller lost its disk: removing its old voter entry");
      await this.#removeVoter(previous.replicaDirectoryId);
    }
    if (this.#isStopped) return;
    const isAdded = await this.#addVoter();
    if (!isAdded) return;
    // The log may be truncated before the next check.
    this.#wasVoter = true;
    log.info({ directoryId }, "this controller has become a voter of the metadata log");
  }

  async #describeQuorum(): Promise<Record<"voters" | "observers", QuorumMembers>> {
    const request = { topics: [{ topicName: metadataTopic, partitions: [{ partitionIndex: 0 }] }] };
    const response = await this.#send(apis.DescribeQuorum, describeQuorumVersion, request);
    const partition = response.topics[0]?.partitions[0];
    return { voters: partition?.currentVoters ?? [], observers: partition?.observers ?? [] };
  }

  async #removeVoter(voterDirectoryId: Uuid): Promise<void> {
    const request = { clusterId: null, voterId: this.#options.nodeId, voterDirectoryId };
    const response = await this.#send(apis.RemoveRaftVoter, voterApiVersion, request);
    // An earlier request may have removed it and lost its response.
    if (response.errorCode !== ErrorCode.VOTER_NOT_FOUND) throwIfFailed(response);
  }

  /** Resolves with false when an earlier request may have added it. The next check finds out. */
  async #addVoter(): Promise<boolean> {
    const { nodeId, directoryId, address } = this.#options;
    const request = {
      clusterId: null,
      timeoutMs: catchUpMs,
      voterId: nodeId,
      voterDirectoryId: directoryId,
      listeners: [{ name: "CONTROLLER", host: address.host, port: address.port }],
    };
    const response = await this.#send(
      apis.AddRaftVoter,
      voterApiVersion,
      request,
      catchUpMs + requestTimeoutMs,
    );
    if (response.errorCode === ErrorCode.DUPLICATE_VOTER) return false;
    throwIfFailed(response);
    return true;
  }

  async #send<Req, Res>(
    api: ApiDefinition<Req, Res>,
    apiVersion: number,
    request: Input<Req>,
    timeoutMs = requestTimeoutMs,
  ): Promise<Res> {
    const clientId = `controller-${this.#options.nodeId}`;
    const body = encodeMessage(api.request, apiVersion, request);
    const response = await this.#options.forward({ apiKey: api.key, apiVersion, clientId, body, timeoutMs });
    return decodeMessage(api.response, apiVersion, response);
  }

  /** Logs the same problem once. */
  #logProblem(problem: string): void {
    if (problem === this.#lastProblem) return;
    this.#lastProblem = problem;
    this.#options.log.warn({ error: problem }, "this controller is not a voter yet; trying again");
  }
}

function throwIfFailed({ errorCode, errorMessage }: ResponseOf<"AddRaftVoter">): void {
  if (errorCode !== ErrorCode.NONE) throw BrokerError.fromCode(errorCode, errorMessage ?? undefined);
}
