// shell: carries out the effects of the Raft core: on the log, the vote file, the streams, the snapshots and
// the apply queue.
import type { Env } from "../../../base/ports/env.ts";
import { buildLeaderChange } from "../../../proto/batch/control.ts";
import { DiskFullError } from "../../log/directories/directory-health.ts";
import type { ReplicaLog } from "../../log/replica-log.ts";
import type { LeaderContent, RaftEffect, RaftEvent, SnapshotMark, VoterRefusal } from "../core/events.ts";
import type { RaftCore } from "../core/step.ts";
import { buildVotersBatch } from "../core/voters.ts";
import type { ApplyQueue } from "./apply-queue.ts";
import type { RaftTimelineEvent } from "./raft-settings.ts";
import type { SnapshotExchange } from "./snapshot-store.ts";
import type { RaftTransport } from "./transport.ts";
import type { VoteWriter } from "./vote-file.ts";

interface EffectRunnerDeps {
  readonly nodeId: number;
  readonly env: Env;
  readonly log: ReplicaLog;
  readonly core: RaftCore;
  readonly transport: RaftTransport;
  readonly applyQueue: ApplyQueue;
  readonly voteWriter: VoteWriter;
  readonly snapshots: SnapshotExchange;
  onTimelineEvent(event: RaftTimelineEvent): void;
  onTransferFailed(): void;
  onSuperseded(): void;
  onVoterChangeEnded(number: number, refusal: VoterRefusal | null): void;
}

export class EffectRunner {
  private readonly deps: EffectRunnerDeps;

  constructor(deps: EffectRunnerDeps) {
    this.deps = deps;
  }

  /**
   * Steps the core, and carries out its effects. The results of appends go back to the core before any other
   * event.
   */
  step(first: RaftEvent): void {
    const events = [first];
    for (let event = events.shift(); event !== undefined; event = events.shift()) {
      for (const effect of this.deps.core.step(event)) {
        const appended = this.carryOut(effect);
        if (appended !== null) events.push(appended);
      }
    }
  }

  private carryOut(effect: RaftEffect): RaftEvent | null {
    const { transport, applyQueue, voteWriter, snapshots, log, env } = this.deps;
    switch (effect.kind) {
      case "send":
        transport.send(effect.message);
        return null;
      case "persist":
        voteWriter.write(effect.number, effect.hardState);
        return null;
      case "truncate":
        this.checkKeepsCommitted(effect.to);
        log.truncateTo(effect.to);
        return null;
      case "appendAsFollower":
        return this.unlessFull(() => {
          log.appendAsFollower(effect.append.batches);
          log.requestSync();
          return { kind: "appendedAsFollower", append: effect.append };
        });
      case "appendAsLeader":
        return this.unlessFull(() => this.appendAsLeader(effect.term, effect.content));
      case "commit":
        log.noteCommitted?.(effect.end);
        applyQueue.add({ kind: "committed", end: effect.end });
        return null;
      case "leading":
      case "notLeading":
      case "leader":
        applyQueue.add(effect);
        return null;
      case "campaign":
        this.deps.onTimelineEvent({ kind: effect.isPre ? "pre-candidate" : "candidate", term: effect.term });
        return null;
      case "sendPiece":
        snapshots.sendPiece(effect.message);
        return null;
      case "storePiece":
        this.checkKeepsCommitted(effect.end);
        snapshots.storePiece(effect);
        return null;
      case "installSnapshot":
        this.install({ end: effect.end, epoch: effect.epoch });
        return null;
      case "transferFailed":
        this.deps.onTransferFailed();
        return null;
      case "superseded":
        this.deps.onSuperseded();
        return null;
      case "voterChangeEnded":
        this.deps.onVoterChangeEnded(effect.number, effect.refusal);
        return null;
      case "note":
        env.log[effect.level](effect.fields, effect.text);
        return null;
    }
  }

  /**
   * The leader's log differs from this one at `offset`. The core forgets its commit end at a restart, but the
   * log's recovery point does not, and this may be the last copy of the metadata.
   */
  private checkKeepsCommitted(offset: number): void {
    const committedEnd = this.deps.log.recoveryPoint ?? 0;
    if (offset >= committedEnd) return;
    throw new Error(
      `the leader lacks the metadata from offset ${offset} to ` +
        `${committedEnd}, which this node has committed ` +
        "and keeps. A majority of the voters has started with empty or older directories: start them with " +
        "their latest ones, or restore all nodes from the same backup. If their data is gone, stop " +
        "them and run `ottla cluster recover` on this node",
    );
  }

  private unlessFull(append: () => RaftEvent): RaftEvent {
    try {
      return append();
    } catch (error) {
      if (!(error instanceof DiskFullError)) throw error;
      return { kind: "noRoom" };
    }
  }

  private appendAsLeader(term: number, content: LeaderContent): RaftEvent {
    const { log } = this.deps;
    const { baseOffset, end } = log.appendAsLeader(this.build(content), { leaderEpoch: term });
    log.requestSync();
    return { kind: "appended", baseOffset, end, content };
  }

  private build(content: LeaderContent): Uint8Array {
    const { env, nodeId } = this.deps;
    const { codecs } = env;
    const timestamp = env.clock.wallMs();
    if (content.kind === "batches") return content.batches;
    if (content.kind === "voters") return buildVotersBatch({ voters: content.voters, codecs, timestamp });
    const { voters, granting: grantingVoters } = content;
    return buildLeaderChange({ leaderId: nodeId, voters, grantingVoters, codecs, timestamp });
  }

  private install(mark: SnapshotMark): void {
    const { log, applyQueue, snapshots, env } = this.deps;
    log.truncateFullyAndStartAt(mark.end);
    log.requestSync();
    applyQueue.add({ kind: "snapshot", ...mark, bytes: snapshots.takeReceived(mark) });
    env.log.info({ ...mark }, "the metadata log was replaced by a snapshot");
  }
}
