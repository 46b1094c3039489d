// test: the invariants of Raft on the metadata log (Raft paper, figure 3), checked on each node after every
// event of its own.

import { votersInBatch } from "../../../cluster/raft/core/voters.ts";
import type { RaftStatus } from "../../../cluster/raft/driver/raft-status.ts";
import type { SimNode } from "../sim-node.ts";
import { type ClusterView, metadataFolder } from "./cluster-view.ts";

interface Remembered {
  life: number;
  commitEnd: number;
  /** The log on disk was compared with the committed entries up to here. */
  comparedEnd: number;
  logEnd: number;
  ledTerm: number;
  /** The ids of the voters in its log. */
  voters: readonly number[];
}

export class RaftCheck {
  readonly #view: ClusterView;
  readonly #leaderOfTerm = new Map<number, number>();
  readonly #remembered = new Map<number, Remembered>();
  /** Terms that had a leader. */
  elections = 0;
  snapshotsInstalled = 0;
  truncations = 0;

  constructor(view: ClusterView) {
    this.#view = view;
  }

  checkNode(node: SimNode): void {
    const status = node.running?.raft.status() ?? null;
    if (status === null) return;
    const remembered = this.#rememberedOf(node);
    if (status.role === "leader") this.#checkLeader(node, status, remembered);
    if (status.logEnd < remembered.logEnd) this.truncations++;
    if (status.role === "leader" && status.logEnd > remembered.logEnd) this.#checkVoterChanges(node, status);
    remembered.logEnd = status.logEnd;
    const before = remembered.voters;
    remembered.voters = status.voters.map(({ id }) => id);
    if (status.commitEnd === remembered.commitEnd) return;
    const { checks } = this.#view;
    checks.hold(
      "raft: the commit index never goes back",
      status.commitEnd > remembered.commitEnd,
      () => `${node.name} went from ${remembered.commitEnd} to ${status.commitEnd}`,
    );
    this.#checkCommitted(node, status, { from: remembered.commitEnd, before });
    remembered.commitEnd = status.commitEnd;
  }

  #rememberedOf(node: SimNode): Remembered {
    const known = this.#remembered.get(node.id);
    if (known?.life === node.lives) return known;
    const fresh = { life: node.lives, commitEnd: 0, comparedEnd: 0, logEnd: 0, ledTerm: -1, voters: [] };
    this.#remembered.set(node.id, fresh);
    return fresh;
  }

  #checkLeader(node: SimNode, { term }: RaftStatus, remembered: Remembered): void {
    if (remembered.ledTerm === term) return;
    remembered.ledTerm = term;
    this.#view.wereController.add(node.id);
    const { checks, metadata } = this.#view;
    const other = this.#leaderOfTerm.get(term);
    checks.hold(
      "raft: one leader per term",
      other === undefined || other === node.id,
      () => `n${other} and ${node.name} both lead in term ${term}`,
    );
    if (other === undefined) this.elections++;
    this.#leaderOfTerm.set(term, node.id);
    // Late votes may elect a leader for a term that is over. It cannot commit anything.
    if ((metadata.batches.at(-1)?.epoch ?? 0) > term) return;
    const log = this.#view.logOf(node, metadataFolder);
    const difference = metadata.difference(log, { from: 0, end: metadata.end });
    checks.hold(
      "raft: a leader has all committed entries",
      difference === null,
      () => `${node.name} leads in term ${term}: ${difference}`,
    );
  }

  #checkCommitted(
    node: SimNode,
    status: RaftStatus,
    { from, before }: { from: number; before: readonly number[] },
  ): void {
    const { checks, metadata } = this.#view;
    const log = this.#view.logOf(node, metadataFolder);
    if (status.role === "leader" && status.commitEnd > metadata.end) {
      const last = log.find(status.commitEnd - 1);
      checks.hold(
        "raft: a leader commits by counting only entries of its own term",
        last?.epoch === status.term,
        () =>
          `${node.name} in term ${status.term} committed up to ${status.commitEnd}, of term ${last?.epoch}`,
      );
      this.#checkMajority(status, before);
    }
    if (status.snapshotEnd > from && log.start > from) this.snapshotsInstalled++;
    // On a slow disk, a follower's last entries can still be queued in memory.
    const isQueued = status.role !== "leader" && status.logEnd >= status.commitEnd;
    const end = isQueued
      ? Math.min(status.commitEnd, Math.max(log.end, status.durableEnd))
      : status.commitEnd;
    const remembered = this.#rememberedOf(node);
    const difference = metadata.difference(log, { from: Math.min(from, remembered.comparedEnd), end });
    remembered.comparedEnd = end;
    checks.hold(
      "raft: a committed entry is the same on every node",
      difference === null,
      () => `${node.name}: ${difference}`,
    );
    metadata.extend(log, status.commitEnd);
    checks.hold(
      "raft: a committed entry is in a log",
      metadata.end >= status.commitEnd,
      () => `${node.name} committed up to ${status.commitEnd}, but the logs end at ${metadata.end}`,
    );
  }

  /** A majority of the voters must have the entry on disk, so that it survives a power cut of all nodes. */
  #checkMajority({ commitEnd, term, voters: members }: RaftStatus, before: readonly number[]): void {
    const { cluster, checks } = this.#view;
    const now = members.map(({ id }) => id);
    const nodes = cluster.nodes.filter(({ id }) => now.includes(id) || before.includes(id));
    if (nodes.some(({ id }) => this.#view.mayLackRecords(id))) return;
    const holders = nodes.filter((node) => {
      const log = this.#view.logOf(node, metadataFolder);
      const found = log.find(commitEnd - 1);
      return found !== null && found.epoch === term && log.wouldSurvive(found);
    });
    const isMajorityOf = (voters: readonly number[]): boolean =>
      holders.filter(({ id }) => voters.includes(id)).length * 2 > voters.length;
    checks.hold(
      "raft: a committed entry is on the disks of a majority",
      // The entry may have been committed just before the voters changed.
      isMajorityOf(now) || (before.length > 0 && isMajorityOf(before)),
      () =>
        `entry ${commitEnd - 1} of term ${term} is on the disks of ${holders.map(({ name }) => name)} ` +
        `only; the voters are ${now}, before that ${before}`,
    );
  }

  /** With two uncommitted changes, the old and the new majority may have no common node. */
  #checkVoterChanges(node: SimNode, { commitEnd }: RaftStatus): void {
    const { checks, metadata } = this.#view;
    // The leader may commit one change and begin the next in the same event.
    const committed = Math.max(metadata.end, commitEnd);
    const log = this.#view.logOf(node, metadataFolder);
    const { codecs } = node.machine.env;
    let changes = 0;
    for (const one of log.batches(committed))
      if (one.base >= committed && votersInBatch(log.bytesOf(one), 0, codecs) !== null) changes++;
    checks.hold(
      "raft: one voter change at a time",
      changes <= 1,
      () => `${node.name} has ${changes} voter changes in its log above ${committed}`,
    );
  }
}
