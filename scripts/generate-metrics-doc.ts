// Writes the tables in docs/operate/metrics.md from the metrics' help texts. Run it after changing a metric;
// a test fails until then.
import { readFileSync, writeFileSync } from "node:fs";
import { declaredMetrics, type Metric } from "./docs/declared-metrics.ts";
import { code, prose, table } from "./docs/markdown.ts";

export const metricsDocUrl: URL = new URL("../docs/operate/metrics.md", import.meta.url);

/**
 * By the names in the page's markers. A metric goes into the first table that matches it. The first three
 * have the everyday metrics, each of which must change in test/process/metrics.test.ts.
 */
const tables: Readonly<Record<string, readonly RegExp[]>> = {
  traffic: [
    /_brokertopicmetrics_(messagesin|bytesin|bytesout)_|^ottla_kafka_(received|sent)_/,
    /_requestmetrics_(requests_total|totaltimems)|_connection_count$|_logflushstats_/,
  ],
  cluster: [
    /_replicamanager_(leadercount|partitioncount|underreplicated|isr)|_replicationbytes|_replication_commit_/,
    /_kafkacontroller_(active|fenced|global)|_leaderelections_|_raft_/,
  ],
  coordinators: [
    /^kafka_consumergroup_(lag|current_offset)$|_coordinator_metrics_group_|^ottla_groups_(lag_records|load)/,
    /^ottla_transactions_(open|ended|load)/,
  ],
  connect: [/^kafka_connect_/],
  backup: [/^ottla_backup_/],
  clients: [/^messaging\./],
  replication: [/^kafka_(server_replica|controller_)|^ottla_replication_/],
  groups: [/^ottla_(groups|transactions?)_|^kafka_(consumergroup|server_group)_/],
  queues: [/^ottla_share_/],
  mirrors: [/^ottla_mirror_/],
  cleaning: [/^ottla_log_(retention|cleaner)_|_logcleanermanager_/],
  disks: [/^ottla_log_/],
  tiering: [/^ottla_remote_/],
  security: [/^ottla_(logins?|authorizer|quota|tls|peer_tls)_/],
  schemas: [/^ottla_schemas_/],
  health: [/./],
};

function tableOf(metrics: readonly Metric[]): string {
  const hasLabels = metrics.some(({ labels }) => labels.length > 0);
  const rows = metrics.map(({ name, type, labels, help }) => [
    code(name),
    type,
    ...(hasLabels ? [labels.map(code).join(", ")] : []),
    prose(help.replace(/^([^.]*)\.$/, "$1")),
  ]);
  return table(["Metric", "Type", ...(hasLabels ? ["Labels"] : []), "Meaning"], rows);
}

/** `page` with new tables between its markers. Throws if a marker is missing. */
export function metricsDoc(page: string, metrics: readonly Metric[] = declaredMetrics()): string {
  const byTable = Map.groupBy(metrics, ({ name }) =>
    Object.keys(tables).find((key) => tables[key]!.some((pattern) => pattern.test(name))),
  );
  return Object.keys(tables).reduce((text, key) => {
    const marker = `<!-- metrics: ${key} -->`;
    const place = new RegExp(`${marker}.*?<!-- end -->`, "s");
    if (!place.test(text)) throw new Error(`docs/operate/metrics.md lacks ${marker} and its <!-- end -->`);
    return text.replace(place, () => `${marker}\n\n${tableOf(byTable.get(key) ?? [])}\n\n<!-- end -->`);
  }, page);
}

if (import.meta.main) writeFileSync(metricsDocUrl, metricsDoc(readFileSync(metricsDocUrl, "utf8")));
