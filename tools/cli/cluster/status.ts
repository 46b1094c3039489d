// `ottla cluster status`: prints the state of the cluster. The exit code is 1 if there is a problem.

import type { Command } from "commander";
import { typedCommand } from "../../../base/shell-command.ts";
import type { ClusterDescription } from "../../../client/index.ts";
import { isRestore } from "../../../proto/mirror.ts";
import { firstTexts, type MirrorSummary } from "../../operations/mirror/summary.ts";
import { type ClusterReport, isUp } from "../../operations/status/cluster-report.ts";
import { isSetAside } from "../../operations/status/findings.ts";
import { type ClusterStatus, clusterStatus } from "../../operations/status/inspect-cluster.ts";
import { laggingReplicas, partitionsByCondition } from "../../operations/status/partition-health.ts";
import { connectionArguments, connectionOf } from "../options/connection.ts";
import { type ConnectionFlags, reachCluster, withCluster, withReader } from "../options/options.ts";
import { countText, spanText } from "../output/amounts.ts";
import { ottlaCommand } from "../output/ottla-command.ts";
import { print, printJson, table } from "../output/print.ts";
import { visible } from "../output/visible.ts";
import { tierTotalsText } from "../topics/tiering.ts";
import { ClusterFailure } from "../usage-error.ts";

interface StatusOptions extends ConnectionFlags {
  reachable?: boolean;
}

export function addStatusCommand(cluster: Command): void {
  withCluster(cluster.command("status"))
    .description("check brokers, controllers, disks and partitions; exit code 1 if anything is wrong")
    .option("--reachable", "only check that a broker responds")
    .action(status);
}

export async function status(options: StatusOptions): Promise<void> {
  const { wait } = options;
  if (options.reachable)
    return await withReader(options, async (admin) => showReached(await admin.describeCluster(), options));
  const startMs = performance.now();
  await reachCluster(options);
  const { realClientEnv } = await import("../../../base/real/client-env.ts");
  const found = await clusterStatus(realClientEnv(), connectionOf(options), {
    command: (args) => ottlaCommand(`${args} ${typedCommand(connectionArguments(options))}`),
    ...(wait === undefined ? {} : { waitMs: Math.max(0, wait * 1_000 - (performance.now() - startMs)) }),
  });
  const { report, findings, mirrors, tiering } = found;
  const problems = findings.filter(({ kind }) => kind !== "note").map(({ text }) => text);
  const notes = findings.filter(({ kind }) => kind === "note").map(({ text }) => text);
  if (options.json)
    showJson(report, { problems, notes, ...(mirrors && { mirrors }), ...(tiering && { tiering }) });
  else if (report.brokers.length > 0) show(found, notes);
  if (problems.length > 0) throw new ClusterFailure(problems.join("\nottla: "));
}

/** For health checks: it is fast and succeeds while other brokers are down. */
function showReached({ clusterId, brokers }: ClusterDescription, { json }: StatusOptions): void {
  const rows = brokers.map(({ id, host, port, rack }) => [id, `${host}:${port}`, rack]);
  if (json) printJson({ clusterId, brokers });
  else print(`cluster ${clusterId}\n${table(["broker", "address", "rack"], rows)}`);
}

function heldBy({ topics }: ClusterReport, id: number): { leads: number; replicas: number; inSync: number } {
  const partitions = topics.flatMap((topic) => topic.partitions);
  return {
    leads: partitions.filter(({ leader }) => leader === id).length,
    replicas: partitions.filter(({ replicas }) => replicas.includes(id)).length,
    inSync: partitions.filter(({ isr }) => isr.includes(id)).length,
  };
}

function countsOf({ topics }: ClusterReport) {
  // These counts come from the metadata alone, whichever brokers respond.
  const { outOfSync, underMinIsr, leaderless } = partitionsByCondition(topics, []);
  const internalTopics = topics.filter(({ isInternal }) => isInternal).length;
  return {
    topics: topics.length - internalTopics,
    internalTopics,
    partitions: topics.reduce((sum, { partitions }) => sum + partitions.length, 0),
    underReplicated: outOfSync.length + leaderless.filter((one) => laggingReplicas(one).length > 0).length,
    underMinIsr: underMinIsr.length,
    offline: leaderless.length,
  };
}

function showJson(report: ClusterReport, findings: object): void {
  const { clusterId, controller, brokers } = report;
  printJson({
    clusterId,
    controllerId: typeof controller === "number" ? controller : null,
    brokers: brokers
      .filter(isUp)
      .map(({ id, address, rack }) => ({ id, address, rack, ...heldBy(report, id) })),
    missing: brokers
      .filter((broker) => !isUp(broker))
      .map(({ id, address, rack, isFenced, noAnswer }) => ({ id, address, rack, isFenced, noAnswer })),
    ...countsOf(report),
    ...findings,
  });
}

function show({ report, mirrors, tiering }: ClusterStatus, notes: readonly string[]): void {
  const { clusterId, controller, brokers } = report;
  print(`cluster ${clusterId}, ${controller === "none" ? "no controller" : `controller ${controller}`}`);
  const rows = brokers.map((broker) => {
    const { leads, replicas, inSync } = heldBy(report, broker.id);
    const reached = broker.noAnswer !== null ? "no answer" : broker.isFenced ? "fenced" : "up";
    const state = isSetAside(report, broker.id) && !broker.isFenced ? "set aside" : reached;
    return [broker.id, broker.address, broker.rack, leads, replicas, inSync, state];
  });
  print(table(["broker", "address", "rack", "leads", "replicas", "in sync", "state"], rows));
  const counts = countsOf(report);
  print(
    `${counts.topics} topics and ${counts.internalTopics} internal ones, ${counts.partitions} partitions, ` +
      `${counts.underReplicated} under-replicated, ${counts.offline} without a leader`,
  );
  if (tiering !== null) {
    const topics = `${countText(tiering.topics)} ${tiering.topics === 1 ? "topic" : "topics"}`;
    print(`tiered storage: ${topics}, ${tierTotalsText(tiering, tiering.unknownPartitions)}`);
  }
  for (const text of notes) print(`note: ${text}`);
  if (mirrors !== null) showMirrors(mirrors);
}

function showMirrors({ sources, problems, notes }: MirrorSummary): void {
  for (const { clusterId, topics, failing, lag, caughtUpAgoMs, reportedAgoMs } of sources) {
    const counted = `${countText(topics)} ${topics === 1 ? "topic" : "topics"}`;
    if (isRestore({ sourceClusterId: clusterId })) {
      const facts = `${counted} read-only, last report ${spanText(reportedAgoMs)} ago`;
      print(`unfinished restore: ${facts}. If \`ottla backup restore\` has stopped, run it again`);
      continue;
    }
    const facts = [
      counted,
      `${countText(failing)} failing`,
      caughtUpAgoMs === null ? "not caught up yet" : `caught up ${spanText(caughtUpAgoMs)} ago`,
      `last report ${spanText(reportedAgoMs)} ago${lag === null ? "" : ` with lag ${countText(lag)}`}`,
    ];
    print(`mirror of cluster ${visible(clusterId)}: ${facts.join(", ")}`);
  }
  for (const text of firstTexts(problems)) print(`mirror problem: ${visible(text)}`);
  for (const text of firstTexts(notes)) print(`mirror note: ${visible(text)}`);
}
