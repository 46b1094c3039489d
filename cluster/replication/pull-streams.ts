// shell: all pull streams of one broker: one to each leader that it follows, one from each broker that
// follows it.
import { limits } from "../../base/limits.ts";
import type { MemoryBudget } from "../../base/memory-budget.ts";
import type { Uuid } from "../../base/uuid.ts";
import type { PeerStream, PullData, PullPositions } from "../../proto/peer/peer-api.ts";
import type { FollowerRole } from "./follower-role.ts";
import type { Partition } from "./partition.ts";
import { MessageBuffer } from "./partition-sender.ts";
import { PullClient, type PullClientHost } from "./pull-client.ts";
import type { CatchUpThrottle } from "./pull-pacing.ts";
import { PullServer } from "./pull-server.ts";
import type { BrokerStatus } from "./remote-replica.ts";

interface PullStreamsHost extends PullClientHost {
  readonly throttle: CatchUpThrottle;
  readonly memory: MemoryBudget | undefined;
  brokerStatus(nodeId: number): BrokerStatus;
  partition(topicId: Uuid, partition: number): Partition | undefined;
}

export class PullStreams {
  readonly #host: PullStreamsHost;
  /** By the broker id of the leader. */
  readonly #clients = new Map<number, PullClient>();
  readonly #servers = new Set<PullServer>();
  readonly #buffer = new MessageBuffer(limits.pullMessageBytesTarget + limits.pullPartBytesShare);
  #isClosed = false;

  constructor(host: PullStreamsHost) {
    this.#host = host;
    host.intake?.onOpen(() => {
      for (const client of this.#clients.values()) client.intakeOpened();
    });
  }

  /** The most committed records that one replica on this broker lacks. */
  lagMax(): number {
    return Math.max(0, ...[...this.#clients.values()].map((client) => client.lagMax));
  }

  isStalled(leaderId: number): boolean {
    return this.#clients.get(leaderId)?.isStalled ?? false;
  }

  follow(role: FollowerRole): void {
    if (this.#isClosed) return;
    let client = this.#clients.get(role.leaderId);
    if (client === undefined) {
      client = new PullClient(this.#host, role.leaderId);
      this.#clients.set(role.leaderId, client);
    }
    client.add(role);
  }

  unfollow(role: FollowerRole): void {
    this.#clients.get(role.leaderId)?.remove(role);
  }

  durableMoved(role: FollowerRole): void {
    this.#clients.get(role.leaderId)?.durableMoved(role);
  }

  reopen(leaderId: number): void {
    this.#clients.get(leaderId)?.reopen();
  }

  reopenAll(): void {
    for (const client of this.#clients.values()) client.reopen();
  }

  /** Accepts the stream of a follower. */
  accept(stream: PeerStream<PullData, PullPositions>): void {
    const { clock, log, metrics, throttle, brokerStatus, partition } = this.#host;
    const host = {
      clock,
      log,
      metrics,
      throttle,
      memory: this.#host.memory,
      buffer: this.#buffer,
      brokerStatus,
      partition,
      identified: (server: PullServer) => this.#closeEarlier(server),
      closed: (server: PullServer) => void this.#servers.delete(server),
    };
    const server = new PullServer(host, stream);
    if (this.#isClosed) server.close();
    else if (!server.isClosed) this.#servers.add(server);
  }

  /** A follower has one stream. If it opens another, the first is dead, even if that was not noticed here. */
  #closeEarlier(server: PullServer): void {
    for (const other of [...this.#servers])
      if (other !== server && other.nodeId === server.nodeId) other.close();
  }

  imageChanged(): void {
    for (const server of [...this.#servers]) server.imageChanged();
    for (const [leaderId, client] of this.#clients) {
      if (!client.isEmpty) continue;
      this.#clients.delete(leaderId);
      client.close();
    }
  }

  tick(nowMs: number): void {
    for (const client of this.#clients.values()) client.tick(nowMs);
    for (const server of [...this.#servers]) server.tick(nowMs);
  }

  close(): void {
    this.#isClosed = true;
    for (const client of this.#clients.values()) client.close();
    for (const server of [...this.#servers]) server.close();
    this.#clients.clear();
  }
}
