// core: decides what in a cluster is a problem and what deserves a note, and says what to do about it. A
// problem is something that is broken now, or that makes it unsafe to stop a node. A note is a state that the
// operator may have chosen. docs/operate/status.md lists both.

import { binaryBytesText } from "../../../base/binary-bytes.ts";
import { typedCommand } from "../../../base/shell-command.ts";
import { nodeCount } from "../../cluster/metadata-cache.ts";
import { problemsOf } from "./cluster-problems.ts";
import {
  type BrokerReport,
  type ClusterReport,
  type CommandLine,
  type Finding,
  isUp,
  type LogDirState,
  note,
  type PartitionState,
  partitionsText,
  problem,
  someOf,
  type TopicState,
  transient,
} from "./cluster-report.ts";
import { quorumFindings } from "./quorum-findings.ts";

/** Causes come before their effects. */
export function findingsOf(report: ClusterReport, command: CommandLine): Finding[] {
  return [
    ...problemsOf(report).map(problem),
    ...leftOutBrokers(report, command),
    ...quorumFindings(report, command),
    ...report.reports.flatMap((broker) => brokerFindings(broker, command)),
    ...partitionFindings(report, command),
    ...durabilityNotes(report),
    ...levelNotes(report.reports, command),
    ...report.failedChecks.map(({ what, reason, isUnsupported }) =>
      (isUnsupported ? note : transient)(`${what} could not be checked: ${reason}`),
    ),
  ];
}

// ---- Brokers ----

/** A node starts and stops as a whole, so an extra broker that is down while its node is up was left out. */
function leftOutBrokers({ brokers, topics }: ClusterReport, command: CommandLine): Finding[] {
  return brokers.flatMap(({ id, parentId, isFenced, noAnswer }) => {
    if (!isFenced || noAnswer === null || !brokers.some((one) => one.id === parentId && isUp(one))) return [];
    const held = topics.flatMap(({ partitions }) =>
      partitions.filter(({ replicas }) => replicas.includes(id)),
    );
    const cause =
      `node ${parentId} runs without its broker ${id}. Unless the node is starting or stopping, its ` +
      "ottla.brokers.per.node was lowered";
    const remove = command(`broker remove ${id}`);
    if (held.length === 0) return [problem(`${cause}. If the broker is drained, retire it with: ${remove}`)];
    return [
      problem(
        `${cause}, and the broker's replicas of ${partitionsText(held)} are offline. Raise the ` +
          "setting again and restart the node. To retire the broker, then run " +
          `\`${command(`broker drain ${id}`)}\`, lower the setting, restart, and run \`${remove}\``,
      ),
    ];
  });
}

function brokerFindings(broker: BrokerReport, command: CommandLine): Finding[] {
  const { id, isCutOff, loading, refused } = broker;
  const cutOff =
    `broker ${id} cannot reach the active controller, so its metadata may be stale. Check the network ` +
    "between the nodes, and its controller.quorum.voters";
  const refusal =
    `broker ${id} is the leader of ${partitionsText(refused)}, but answers ${refused[0]?.error}. If this ` +
    "lasts, read its log and restart it";
  return [
    ...(isCutOff ? [problem(cutOff)] : []),
    ...diskFindings(broker, command),
    ...loading.map((kind) =>
      transient(
        `the ${kind} coordinator of broker ${id} has not loaded its state, and its ${kind}s are waiting. ` +
          "If this lasts, read the broker's log",
      ),
    ),
    ...(refused.length > 0 ? [transient(refusal)] : []),
  ];
}

export type BrokerDisks = Pick<BrokerReport, "id" | "settings" | "logDirs">;

export function diskFindings(broker: BrokerDisks, command: CommandLine): Finding[] {
  const { id, logDirs } = broker;
  return [
    ...logDirs.flatMap((directory) => logDirFindings(broker, directory, command)),
    ...missingLogDirs(broker).map((path) =>
      problem(`broker ${id} has started without its log directory ${path}. Repair the disk and restart it`),
    ),
  ];
}

/** Kafka's default for message.max.bytes. */
const batchBytesDefault = 1_048_588;
const nearlyFullShare = 0.05;

function logDirFindings(broker: BrokerDisks, directory: LogDirState, command: CommandLine): Finding[] {
  const { id, settings } = broker;
  const { path, usableBytes, totalBytes } = directory;
  if (directory.hasFailed) {
    const failed = `log directory ${path} of broker ${id} has failed, and its replicas are offline`;
    return [problem(`${failed}. Repair or replace the disk, and restart the broker`)];
  }
  if (usableBytes < 0) return [];
  const reserve = Number(settings.get("ottla.log.dir.reserve.bytes") ?? 0);
  // A batch that does not fit is rejected entirely, so even a full disk stays slightly above its reserve.
  const batchBytes = Math.min(
    batchBytesDefault,
    Number(settings.get("message.max.bytes") ?? batchBytesDefault),
  );
  const disk = `the disk of broker ${id} (${path})`;
  const free = `${binaryBytesText(usableBytes)} free`;
  if (usableBytes <= reserve + batchBytes) {
    const reserved = reserve > 0 ? `, and ottla.log.dir.reserve.bytes keeps ${binaryBytesText(reserve)}` : "";
    return [
      problem(
        `${disk} is full, so writes are refused: ${free}${reserved}. Free space or enlarge the disk, ` +
          `delete a topic, or shorten its retention: ${command("config set --topic NAME retention.ms=MS")}`,
      ),
    ];
  }
  const isNearlyFull = usableBytes - reserve < totalBytes * nearlyFullShare;
  return isNearlyFull ? [note(`${disk} is nearly full: ${free} of ${binaryBytesText(totalBytes)}`)] : [];
}

/** A broker does not describe a directory that it could not open. Settings may have relative paths. */
function missingLogDirs({ settings, logDirs }: BrokerDisks): string[] {
  const configured = (settings.get("log.dirs") ?? "").split(",").map((path) => path.trim());
  const isOpen = (path: string): boolean => {
    const ending = path.replace(/^(\.\.?\/)+|\/+$/g, "");
    return logDirs.some((one) => one.path === path || one.path.endsWith(ending));
  };
  const isShort = logDirs.length > 0 && logDirs.length < new Set(configured).size;
  return isShort ? configured.filter((path) => !isOpen(path)) : [];
}

function levelNotes(reports: readonly BrokerReport[], command: CommandLine): Finding[] {
  const levels = reports.flatMap((broker) => broker.levels ?? []);
  if (levels.length === 0) return [];
  const supported = Math.min(...levels.map((one) => one.supported));
  if (levels.some((one) => one.supported !== supported))
    return [note(`the brokers run different releases; for details: ${command("cluster features")}`)];
  const finalized = Math.max(...levels.map((one) => one.finalized ?? supported));
  if (finalized >= supported) return [];
  const text = `metadata.version is ${finalized}, and the running brokers support ${supported}`;
  return [note(`${text}. To finish the upgrade: ${command("cluster upgrade")}`)];
}

// ---- Partitions ----

/** The replicas that must be in sync, which excludes those that a reassignment is adding. */
function settledReplicas({ replicas, adding }: PartitionState): number[] {
  return replicas.filter((id) => !adding?.includes(id));
}

export function troubledPartitions(
  topics: readonly TopicState[],
): Record<"underReplicated" | "underMinIsr" | "offline", PartitionState[]> {
  const where = (holds: (partition: PartitionState, topic: TopicState) => boolean): PartitionState[] =>
    topics.flatMap((topic) => topic.partitions.filter((partition) => holds(partition, topic)));
  return {
    underReplicated: where((one) => settledReplicas(one).some((id) => !one.isr.includes(id))),
    underMinIsr: where(
      (one, { minIsr }) => one.leader >= 0 && one.isr.length < Math.min(minIsr, settledReplicas(one).length),
    ),
    offline: where(({ leader }) => leader < 0),
  };
}

/**
 * Leaders that no follower is in sync with, although the followers are healthy. One that is in sync with any
 * partition of a leader proves that the leader can be reached.
 */
function unfollowedLeaders({ topics, reports }: ClusterReport): number[] {
  const isHealthy = (id: number): boolean =>
    reports.some(
      (one) =>
        one.id === id &&
        !one.isCutOff &&
        missingLogDirs(one).length === 0 &&
        one.logDirs.every(({ hasFailed }) => !hasFailed),
    );
  const partitions = topics.flatMap((topic) => topic.partitions);
  return [...Map.groupBy(partitions, ({ leader }) => leader)].flatMap(([leader, led]) => {
    const followers = led.flatMap(settledReplicas).filter((id) => id !== leader);
    const isAlone = leader >= 0 && followers.length > 0 && led.every(({ isr }) => isr.length === 1);
    return isAlone && followers.every(isHealthy) ? [leader] : [];
  });
}

function partitionFindings(report: ClusterReport, command: CommandLine): Finding[] {
  const { topics, brokers, hanging } = report;
  const { underReplicated, underMinIsr, offline } = troubledPartitions(topics);
  const partitions = topics.flatMap((topic) => topic.partitions);
  const moving = partitions.filter(({ adding }) => adding !== null);
  const idsIn = (ids: readonly number[]): string => [...new Set(ids)].sort((a, b) => a - b).join(", ");
  const laggingIn = (some: readonly PartitionState[]): string =>
    idsIn(some.flatMap((one) => settledReplicas(one).filter((id) => !one.isr.includes(id))));
  const unfollowed = unfollowedLeaders(report);
  // Without a leader there is nothing to catch up with.
  const behind = underReplicated.filter(({ leader }) => leader >= 0 && !unfollowed.includes(leader));
  const unlisted = new Set(partitions.flatMap(({ replicas }) => replicas));
  for (const { id } of brokers) unlisted.delete(id);
  const about = (some: readonly PartitionState[], state: string, remedy: string): string[] => {
    const count = some.length === 1 ? "1 partition is" : `${some.length} partitions are`;
    return some.length === 0 ? [] : [`${count} ${state} (${partitionsText(some)}). ${remedy}`];
  };
  const problems = [
    ...[...unlisted].map(
      (id) =>
        `broker ${id} has replicas, but is not listed. Start it, or add the listener that this command ` +
        "uses to its advertised.listeners",
    ),
    ...unfollowed.flatMap((id) => {
      const led = underReplicated.filter(({ leader }) => leader === id);
      return about(
        led,
        "under-replicated",
        `No follower is in sync with broker ${id}, the leader, although broker ${laggingIn(led)} is up. ` +
          `Unless they are still catching up, they cannot reach broker ${id}, and their logs name the ` +
          `address that they try. Check the network, and ottla.peer.advertised.listener of broker ${id}`,
      );
    }),
    ...about(behind, "under-replicated", `Wait until broker ${laggingIn(behind)} is up and has caught up`),
    ...about(underMinIsr, "below min.insync.replicas", "Writes with acks=all are refused until then"),
    ...about(
      offline,
      "without a leader",
      `Start or repair broker ${idsIn(offline.flatMap(({ replicas }) => replicas))}. If its data is gone ` +
        "or damaged for good, you can continue with what another replica has, or with an empty log if " +
        `there is none. The broker keeps a damaged log in a folder named *-aside. ` +
        `Accept the loss with: ${command("cluster elect-leaders --unclean --topic NAME")}`,
    ),
  ];
  if (hanging.length > 0) {
    const where = typedCommand(
      hanging.flatMap(({ topic, partition }) => ["--topic", `${topic}:${partition}`]),
    );
    problems.push(
      `a hanging transaction blocks read_committed consumers of ${partitionsText(hanging)}. Abort it with: ` +
        command(`transactions abort --hanging --idle-for 0s ${where} --execute`),
    );
  }
  const cancel = `To cancel: ${command("cluster rebalance --cancel")}`;
  return [...problems.map(problem), ...about(moving, "being reassigned", cancel).map(note)];
}

/** Topics that become unavailable when one broker is stopped, although all their replicas are in sync. */
function durabilityNotes({ topics, brokers }: ClusterReport): Finding[] {
  if (nodeCount(brokers) < 2) return [];
  const replicasOf = ({ partitions }: TopicState): number =>
    partitions.reduce((least, one) => Math.min(least, settledReplicas(one).length), Number.POSITIVE_INFINITY);
  const about = (holds: (topic: TopicState) => boolean, text: string): Finding[] => {
    const names = topics.filter(holds).map(({ name }) => name);
    return names.length === 0 ? [] : [note(`${text}: ${someOf(names)}`)];
  };
  return [
    ...about((topic) => replicasOf(topic) === 1, "topics with one replica go offline when its broker stops"),
    ...about(
      (topic) => replicasOf(topic) > 1 && replicasOf(topic) <= topic.minIsr,
      "topics with no more replicas than min.insync.replicas refuse acks=all when a broker stops",
    ),
  ];
}
