// core: decides what in a cluster is a problem and what deserves a note, and says what to do about it. A
// problem is something that is broken now, or that makes it unsafe to stop a node. A note is a state that the
// operator may have chosen. docs/operate/status.md lists both. `cluster status`, `watch` and the console all
// show these findings.

import { binaryBytesText } from "../../../base/binary-bytes.ts";
import { typedCommand } from "../../../base/shell-command.ts";
import { nodeCount } from "../../../client/cluster/metadata-cache.ts";
import { fencedText, silenceText } from "./cluster-problems.ts";
import {
  about,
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
import { laggingReplicas, partitionsByCondition, settledReplicas } from "./partition-health.ts";
import { quorumFindings } from "./quorum-findings.ts";

/** Causes come before their effects. */
export function findingsOf(report: ClusterReport, command: CommandLine): Finding[] {
  const brokers = report.brokers.filter(({ id }) => !isSetAside(report, id));
  return [
    ...silenceText({ ...report, brokers })
      .map(problem)
      .map(about("silence")),
    ...reportedFindings(report),
    ...fencedText(report.brokers).map(problem).map(about("redundancy")),
    ...leftOutBrokers(report, command),
    ...quorumFindings(report, command),
    ...report.reports.flatMap((broker) => brokerFindings(report, broker, command)),
    ...partitionFindings(report, command),
    ...durabilityNotes(report, command),
    ...throttleNotes(report, command),
    ...levelNotes(report.reports, command),
    ...report.failedChecks.map(({ what, reason, isUnsupported }) =>
      (isUnsupported ? note : transient)(`${what} could not be checked: ${reason}`),
    ),
  ];
}

// ---- Brokers ----

/** If the broker is too slow to answer, the others say so. It is not fenced while it sends heartbeats. */
export function isSetAside({ brokers, reportedProblems }: ClusterReport, id: number): boolean {
  if (reportedProblems.get(id)?.some(({ kind }) => kind === "slow-broker")) return true;
  if (!brokers.some((one) => one.id === id && !one.isFenced && one.noAnswer !== null)) return false;
  const notes = [...reportedProblems.values()].flat().filter(({ kind }) => kind === "slow-peer");
  return notes.some(({ text }) => text.startsWith(`broker ${id} `));
}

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

/** A broker sees only its own partitions and vote; `partitionFindings` and `quorumFindings` cover all. */
const kindsFromMetadata = ["below-min-isr", "not-voting"];
/** Its cause is usually a problem of another broker. */
const effectKind = "commits-stalled";

function slowReportIn<T extends { readonly kind: string }>(all: readonly T[]): T | undefined {
  return all.find(({ kind }) => kind === "slow-broker") ?? all.find(({ kind }) => kind === "slow-peer");
}

function reportedFindings({ reportedProblems }: ClusterReport): Finding[] {
  return (
    [...reportedProblems]
      .flatMap(([id, problems]) => problems.map((one) => ({ id, ...one })))
      .filter(({ kind }) => !kindsFromMetadata.includes(kind))
      .sort((a, b) => Number(a.kind === effectKind) - Number(b.kind === effectKind) || a.id - b.id)
      // All brokers miss the same voters, so one report is enough.
      .filter((one, _, all) => one.kind !== "no-quorum" || one === all.find(({ text }) => text === one.text))
      // The same goes for a slow broker, unless it has answered itself.
      .filter((one, _, all) => one.kind !== "slow-peer" || one === slowReportIn(all))
      .map(({ id, kind, text, detail, isNote }) => {
        if (kind === "slow-peer") return problem(text);
        const detailed = detail === "" ? text : text.replace(/\. |$/, (end) => ` (${detail})${end}`);
        return (isNote ? note : problem)(`broker ${id}: ${detailed}`);
      })
      .map(about("broker"))
  );
}

function brokerFindings(report: ClusterReport, broker: BrokerReport, command: CommandLine): Finding[] {
  const { id, isCutOff, loading, refused } = broker;
  const cutOff =
    `broker ${id} cannot reach the active controller, so its metadata may be stale. Check the network ` +
    "between the nodes, and its controller.quorum.voters";
  const refusal =
    `broker ${id} is the leader of ${partitionsText(refused)}, but answers ${refused[0]?.error}. If this ` +
    "lasts, read its log and restart it";
  return [
    ...(isCutOff ? [problem(cutOff)] : []),
    ...diskFindings(report, broker, command).map(about("broker")),
    ...loading.map((kind) =>
      transient(
        `the ${kind} coordinator of broker ${id} has not loaded its state, and its ${kind}s are waiting. ` +
          "If this lasts, read the broker's log",
      ),
    ),
    ...(refused.length > 0 ? [transient(refusal)] : []),
  ];
}

/** What standard requests show about the directories for which the broker reports no problem itself. */
function diskFindings(report: ClusterReport, broker: BrokerReport, command: CommandLine): Finding[] {
  const { id, logDirs } = broker;
  const reported = report.reportedProblems.get(id) ?? [];
  const working = logDirs.filter(({ path }) => !reported.some(({ directory }) => directory === path));
  const missing = reported.some(({ kind }) => kind === "directory-missing") ? [] : missingLogDirs(broker);
  return [
    ...working.flatMap((directory) => logDirFindings(broker, directory, command)),
    ...missing.map((path) =>
      problem(`broker ${id} has started without its log directory ${path}. Repair the disk and restart it`),
    ),
  ];
}

/** Kafka's default for message.max.bytes. */
const batchBytesDefault = 1_048_588;
const nearlyFullShare = 0.05;

function logDirFindings(broker: BrokerReport, directory: LogDirState, command: CommandLine): Finding[] {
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
function missingLogDirs({ settings, logDirs }: BrokerReport): string[] {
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

/**
 * Leaders that no follower is in sync with, although the followers are healthy. One that is in sync with any
 * partition of a leader proves that the leader can be reached.
 */
function unfollowedLeaders(report: ClusterReport, command: CommandLine): number[] {
  const { topics, reports, reportedProblems } = report;
  const healthy = reports.filter(
    (one) =>
      !one.isCutOff &&
      !reportedProblems.get(one.id)?.some(({ directory }) => directory !== "") &&
      diskFindings(report, one, command).every(({ kind }) => kind === "note"),
  );
  const isHealthy = (id: number): boolean => healthy.some((one) => one.id === id);
  const partitions = topics.flatMap((topic) => topic.partitions);
  return [...Map.groupBy(partitions, ({ leader }) => leader)].flatMap(([leader, led]) => {
    const followers = led.flatMap(settledReplicas).filter((id) => id !== leader);
    const isAlone = leader >= 0 && followers.length > 0 && led.every(({ isr }) => isr.length === 1);
    return isAlone && followers.every(isHealthy) ? [leader] : [];
  });
}

function partitionFindings(report: ClusterReport, command: CommandLine): Finding[] {
  const { topics, brokers, hanging } = report;
  const silentIds = brokers.flatMap(({ id, noAnswer }) => (noAnswer === null ? [] : [id]));
  const { outOfSync, underMinIsr, leaderSilent, leaderless } = partitionsByCondition(topics, silentIds);
  const partitions = topics.flatMap((topic) => topic.partitions);
  const moving = partitions.filter(({ adding }) => adding !== null);
  const idsIn = (ids: readonly number[]): string => [...new Set(ids)].sort((a, b) => a - b).join(", ");
  const laggingIn = (some: readonly PartitionState[]): string => idsIn(some.flatMap(laggingReplicas));
  const unfollowed = unfollowedLeaders(report, command);
  const { spared = [], behind = [] } = Object.groupBy(
    outOfSync.filter(({ leader }) => !unfollowed.includes(leader)),
    (one) => (laggingReplicas(one).every((id) => isSetAside(report, id)) ? "spared" : "behind"),
  );
  const unlisted = new Set(partitions.flatMap(({ replicas }) => replicas));
  for (const { id } of brokers) unlisted.delete(id);
  const state = (some: readonly PartitionState[], what: string, remedy: string): Finding[] => {
    const count = some.length === 1 ? "1 partition is" : `${some.length} partitions are`;
    return some.length === 0 ? [] : [problem(`${count} ${what} (${partitionsText(some)}). ${remedy}`)];
  };
  const underReplicated = [
    ...unfollowed.flatMap((id) => {
      const led = outOfSync.filter(({ leader }) => leader === id);
      return state(
        led,
        "under-replicated",
        `No follower is in sync with broker ${id}, the leader, although broker ${laggingIn(led)} is up. ` +
          `Unless they are still catching up, they cannot reach broker ${id}, and their logs name the ` +
          "address that they try. If this lasts over a minute, check the network, and " +
          `ottla.peer.advertised.listener of broker ${id}`,
      );
    }),
    ...state(
      spared,
      "under-replicated",
      `Stop no other broker while broker ${laggingIn(spared)} is set aside`,
    ),
    ...state(behind, "under-replicated", `Wait until broker ${laggingIn(behind)} is up and has caught up`),
  ];
  const problems = [
    ...[...unlisted].map((id) =>
      problem(
        `broker ${id} has replicas, but is not listed. Start it, or add the listener that this command ` +
          "uses to its advertised.listeners",
      ),
    ),
    ...underReplicated.map(about("redundancy")),
    ...state(underMinIsr, "below min.insync.replicas", "Writes with acks=all are refused until then"),
    ...state(
      leaderSilent,
      "led by a broker that does not answer",
      `Clients have to wait until broker ${idsIn(leaderSilent.map(({ leader }) => leader))} answers, or ` +
        "the controller elects another leader",
    ),
    ...state(
      leaderless,
      "without a leader",
      `Start or repair broker ${idsIn(leaderless.flatMap(({ replicas }) => replicas))}. If its data is ` +
        "gone or damaged for good, you can continue with the intact " +
        "records that are left; `ottla log check` " +
        "lists the damage on a stopped node. " +
        `Accept the loss with: ${command("cluster elect-leaders --unclean --topic NAME")}`,
    ),
  ];
  if (hanging.length > 0) {
    const where = typedCommand(
      hanging.flatMap(({ topic, partition }) => ["--topic", `${topic}:${partition}`]),
    );
    const abort = command(`transactions abort --hanging --idle-for 0s ${where} --execute`);
    const blocked = `a hanging transaction blocks read_committed consumers of ${partitionsText(hanging)}`;
    problems.push(problem(`${blocked}. Abort it with: ${abort}`));
  }
  const cancel = `To cancel: ${command("cluster rebalance --cancel")}`;
  return [...problems, ...state(moving, "being reassigned", cancel).map(({ text }) => note(text))];
}

/** An interrupted command leaves its throttle behind. */
function throttleNotes({ topics, reports }: ClusterReport, command: CommandLine): Finding[] {
  const ids = reports
    .filter(({ settings }) => Number.isSafeInteger(Number(settings.get("leader.replication.throttled.rate"))))
    .map(({ id }) => id);
  const isMoving = topics.some(({ partitions }) => partitions.some(({ adding }) => adding !== null));
  if (ids.length === 0 || isMoving) return [];
  const text =
    `broker ${ids.join(", ")} throttles replication although no partition is moving, so replicas catch up ` +
    `slowly. If --throttle has left that limit, remove it with: ${command("cluster rebalance --cancel")}`;
  return [note(text)];
}

/** Topics that become unavailable when one broker is stopped, although all their replicas are in sync. */
function durabilityNotes({ topics, brokers }: ClusterReport, command: CommandLine): Finding[] {
  if (nodeCount(brokers) < 2) return [];
  const replicasOf = ({ partitions }: TopicState): number =>
    partitions.reduce((least, one) => Math.min(least, settledReplicas(one).length), Number.POSITIVE_INFINITY);
  const where = (holds: (topic: TopicState) => boolean, text: string): Finding[] => {
    const found = topics.filter(holds);
    if (found.length === 0) return [];
    const factor = found.reduce((most, { minIsr }) => Math.max(most, minIsr + 1), 3);
    const when = nodeCount(brokers) < factor ? ` once there are ${factor} nodes` : "";
    const remedy = `To add replicas${when}: ${command(`topic alter NAME --replication ${factor}`)}`;
    return [note(`${text}: ${someOf(found.map(({ name }) => name))}. ${remedy}`)];
  };
  return [
    ...where((topic) => replicasOf(topic) === 1, "topics with one replica go offline when its broker stops"),
    ...where(
      (topic) => replicasOf(topic) > 1 && replicasOf(topic) <= topic.minIsr,
      "topics with no more replicas than min.insync.replicas refuse acks=all when a broker stops",
    ),
  ];
}
