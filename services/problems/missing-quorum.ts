// shell: reports that this node has known no active controller for a while, and which voters are missing.
import type { Clock } from "../../base/ports/clock.ts";
import { hostText } from "../../base/text.ts";
import type { RaftNode } from "../../cluster/raft/driver/raft-node.ts";
import type { ProblemSource } from "./node-problem.ts";

/** Longer than an election, and shorter than `cluster status` looks for a controller. */
const graceMs = 4_000;

const awaitsRecovery =
  "it waits for the recovered cluster. Start the node on which `ottla cluster recover` was run, and check " +
  "that controller.quorum.voters names it";
const lacksRole = "it is the only voter, but not a controller. Add controller to its process.roles";

export function missingQuorum(clock: Clock, raft: RaftNode): ProblemSource {
  let changedMs = clock.monotonicMs();
  raft.onLeaderChange(() => {
    changedMs = clock.monotonicMs();
  });
  return () => {
    const contact = raft.leaderId() < 0 && clock.monotonicMs() - changedMs >= graceMs ? raft.contact() : null;
    if (contact === null) return [];
    const kind = "no-quorum";
    if (contact.isOutdated) return [{ kind, text: awaitsRecovery }];
    const { voters } = contact;
    if (voters.length === 1 && voters[0]!.state === "noController") return [{ kind, text: lacksRole }];
    const missing = voters.filter(({ state }) => state !== "present");
    const majority = Math.floor(voters.length / 2) + 1;
    if (voters.length - missing.length >= majority) return [];
    const reasons = missing.map(({ id, state }) => `node ${id} ${stateTexts[state]}`);
    const text =
      `the controller quorum needs ${majority} of the voters ${voters.map(({ id }) => id).join(", ")}, but ` +
      `${reasons.join(" and ")}. Start the missing nodes with their data, or check the network. If that ` +
      "data is gone for good, stop all nodes and run `ottla cluster recover DIRECTORY` on a survivor";
    const detail = missing.map(({ id, host, port }) => `${id}@${hostText(host)}:${port}`).join(", ");
    return [{ kind, text, detail }];
  };
}

const stateTexts = {
  present: "is running",
  silent: "does not answer",
  otherDisk: "has lost its disk",
  olderCluster: "has the data of an older cluster",
  noController: "lacks the controller role",
} as const;
