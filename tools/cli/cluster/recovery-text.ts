// What `ottla cluster recover` prints: the state of the survivor, what may be lost, and the next steps.
import type { RecoveryPlan, Survivor } from "../../../services/recovery/recovery-plan.ts";
import { ottlaCommand } from "../output/ottla-command.ts";

export function survivorLines({ nodeId, clusterId, image, voters, changedAtMs }: Survivor): string[] {
  const changed = changedAtMs === null ? "" : `, last changed ${new Date(changedAtMs).toISOString()}`;
  return [
    `node ${nodeId} of cluster ${clusterId}`,
    `metadata: term ${image.epoch}, offset ${image.end}${changed}`,
    `voters: ${listOf(voters.map(({ id }) => id))}; brokers: ${listOf([...image.brokers.keys()])}; ` +
      `topics: ${image.topics.size}`,
  ];
}

export function lossLines(survivor: Survivor, { lostIds, topics }: RecoveryPlan): string[] {
  const { nodeId, image, voters, formerVoter } = survivor;
  const elect = ottlaCommand("cluster elect-leaders --unclean --topic NAME");
  const section = (fate: "behind" | "undecided" | "lost", ...heading: string[]): string[] => {
    const rows = topics.flatMap((topic) =>
      topic[fate] ? [`      ${topic.name}: ${listOf(topic[fate])}`] : [],
    );
    return rows.length === 0 ? [] : [`  - ${heading.join("\n    ")}`, ...rows];
  };
  const inSync = topics.reduce((sum, topic) => sum + (topic.inSync?.length ?? 0), 0);
  const total = [...image.topics.values()].reduce((sum, { partitions }) => sum + partitions.length, 0);
  const hasOthers = [...image.brokers.values()].some(
    ({ id, parentId }) => ![nodeId, ...lostIds].includes(parentId ?? id),
  );
  const compare =
    voters.length === 0
      ? "This node has never met all voters, so its disk may be new. Prefer a node that lists its voters."
      : "Other nodes survive too. Recover the one with the highest term, and then the highest offset.";
  return [
    "",
    `Node ${nodeId} will become the only voter. Nodes that count as lost: ${listOf(lostIds)}.`,
    ...(hasOthers ? [compare] : []),
    ...(formerVoter === null ? [] : ["The quorum was already rebuilt on another node; see --rejoin."]),
    `${inSync} of ${total} partitions have a surviving replica that was in sync.`,
    "",
    "What may be lost:",
    "  - Everything that the cluster did after this node stopped or was cut off: records, committed offsets,",
    "    transactions, schemas, topics and settings. Users and ACLs that were deleted since then return.",
    ...section("behind", "The latest records of these partitions, whose surviving replica was out of sync:"),
    ...section(
      "undecided",
      "The latest records of these partitions, whose surviving replicas were all out of sync. They stay",
      `offline until you run \`${elect}\`:`,
    ),
    ...section(
      "lost",
      "All records of these partitions, which have no surviving replica. Once their nodes are replaced,",
      `\`${elect}\` brings them back empty:`,
    ),
  ];
}

export function nextStepLines({ nodeId, voters }: Survivor, { lostIds }: RecoveryPlan): string[] {
  const voterIds = voters.map(({ id }) => id);
  const kept = voterIds.filter((id) => id !== nodeId && !lostIds.includes(id));
  const promote = `Give node ${nodeId} the controller role, and add it to every controller.quorum.voters.`;
  const rejoin = `Run this command with --rejoin on the other surviving voters (${listOf(kept)}).`;
  const steps = [
    ...(voterIds.includes(nodeId) ? [] : [promote]),
    ...(kept.length === 0 ? [] : [rejoin]),
    `Start node ${nodeId}, and then any other survivors.`,
    "Replace the lost nodes one at a time, with the same ids and empty directories. Their settings\n" +
      `     must have this cluster.id, and node ${nodeId} in controller.quorum.voters. Groups and writes\n` +
      "     with acks=all wait until their partitions have min.insync.replicas again.",
    `Follow the advice of \`${ottlaCommand("cluster status")}\` until it has none.`,
  ];
  return ["", "Next steps:", ...steps.map((step, index) => `  ${index + 1}. ${step}`)];
}

export const rejoinLines: readonly string[] = [
  "",
  "This node will give up its vote, and take the metadata of the recovered cluster. It keeps its partitions.",
  "Records that their new leaders lack, and topics that the cluster does not know, will be set aside.",
];

/** Runs of more than three numbers become ranges, as in "0-49". */
function listOf(numbers: readonly number[]): string {
  const sorted = numbers.toSorted((one, other) => one - other);
  const runs = [...Map.groupBy(sorted, (number, index) => number - index).values()];
  return (
    runs.map((run) => (run.length > 3 ? `${run[0]}-${run.at(-1)}` : run.join(", "))).join(", ") || "none"
  );
}
