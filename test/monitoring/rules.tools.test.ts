// test: the alert rules over hours of made-up series, evaluated by promtool, and how Helm and Compose ship
// them.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { missingHelm, rendered, template } from "../deploy/chart.ts";
import { run } from "../deploy/tools.ts";
import { skipWhen } from "../parts/missing.ts";
import { temporaryFolder } from "../process/running-cluster.ts";
import {
  dashboard,
  deploy,
  type Labels,
  missingPrometheus,
  type Rule,
  readDeployed,
  rules,
} from "./prometheus.ts";

/** Each series, with its value in each minute. */
type History = Record<string, (minute: number) => number | "stale">;

const minutes = 300;
const controller = "kafka_controller_kafkacontroller_";
const underReplicated = "kafka_server_replicamanager_underreplicatedpartitions";
const of = (name: string, labels: Labels = {}): string => {
  const all = Object.entries({ ottla_cluster: "a", ottla_role: "node", instance: "0", ...labels });
  return `${name}{${all.map(([label, value]) => `${label}="${value}"`)}}`;
};
const queue = (name: string): string => of(`ottla_share_${name}`, { group: "g", topic: "jobs" });
const certificate = (name: string, labels: Labels = {}): string =>
  of(`ottla_tls_certificate_${name}`, { listener: "SSL", store: "trust", ...labels });
const deadLetters = of("kafka_server_brokertopicmetrics_messagesin_total", { topic: "jobs-dlq" });
const healthy: History = { [of("up")]: () => 1, [of(`${controller}activecontrollercount`)]: () => 1 };

/** `expected` has all alerts that fire at any time, which must be those of `cluster`. */
function expectAlerts(history: History, expected: string[], { used = rules, cluster = "a" } = {}): void {
  const test = {
    interval: "1m",
    input_series: Object.entries({ ...healthy, ...history }).map(([series, valueAt]) => ({
      series,
      values: Array.from({ length: minutes + 1 }, (_, minute) => valueAt(minute)).join(" "),
    })),
    promql_expr_test: [
      {
        expr: 'max by (alertname, ottla_cluster) (max_over_time(ALERTS{alertstate="firing"}[1d]))',
        eval_time: `${minutes}m`,
        exp_samples: expected.map((name) => ({
          labels: `{alertname="Ottla${name}", ottla_cluster="${cluster}"}`,
          value: 1,
        })),
      },
    ],
  };
  expectPasses(test, used);
}

function expectPasses(test: object, used: readonly Rule[]): void {
  using folder = temporaryFolder("ottla-rules-");
  writeFileSync(join(folder.path, "rules"), JSON.stringify({ groups: [{ name: "ottla", rules: used }] }));
  writeFileSync(join(folder.path, "test"), JSON.stringify({ rule_files: ["rules"], tests: [test] }));
  const { status, stdout, stderr } = run("promtool", ["test", "rules", join(folder.path, "test")]);
  expect(status, stdout + stderr).toBe(0);
}

/** From minute 30 on, twelve nodes are each away for four minutes. The last returns in minute `endsAt`. */
function rollingRestart(endsAt: number): History {
  const isRolling = (minute: number): number => Number(minute >= 30 && minute < endsAt);
  const history: History = {
    [of(underReplicated)]: isRolling,
    [of(`${controller}fencedbrokercount`)]: isRolling,
  };
  for (let node = 1; node <= 12; node++) {
    const labels = { instance: String(node) };
    const back = node === 12 ? endsAt : 30 + 4 * node;
    history[of("up", labels)] = (minute) => Number(minute < 26 + 4 * node || minute >= back);
    history[of("process_start_time_seconds", labels)] = (minute) => (minute < back ? 0 : back * 60);
  }
  return history;
}

const groupThatLeavesAt = (left: number): History => ({
  [of("kafka_consumergroup_members", { consumergroup: "g" })]: (minute) => Number(minute < left),
  [of("ottla_groups_lag_seconds", { consumergroup: "g" })]: (minute) => 60 * Math.max(0, minute - left),
});

const disk = (free: History[string]): History => ({
  [of("ottla_log_dir_free_bytes")]: free,
  [of("ottla_log_dir_total_bytes")]: () => 2_000,
});

const mirrorLag = (unit: string, topic = "t", instance = "0"): string =>
  of(`ottla_mirror_lag_${unit}`, { topic, instance });

const ofBackup = (name: string): string => of(name, { ottla_role: "backup", instance: "backup" });

/** A backup with this interval in minutes. It writes no checkpoint from minute 60 to `resumesAt`. */
const backup = (every: number, resumesAt = 0): History => ({
  [ofBackup("up")]: () => 1,
  [ofBackup("ottla_backup_interval_seconds")]: () => 60 * every,
  [ofBackup("ottla_backup_checkpoint_age_seconds")]: (minute) =>
    60 * (minute >= 60 && minute < resumesAt ? minute - 60 : minute % every),
});

/** Of 100 reads a minute, this many fail from minute 60 to `endsAt`. */
const failingReads = (failing: number, endsAt = minutes): History => ({
  [of("ottla_remote_requests_total", { operation: "get" })]: (minute) => 100 * minute,
  [of("ottla_remote_errors_total", { operation: "get" })]: (minute) =>
    failing * Math.max(0, Math.min(minute, endsAt) - 60),
});

const uploadsResumeAt = (resumed: number): History => ({
  [of("ottla_remote_upload_overdue_seconds")]: (minute) =>
    minute >= 60 && minute < resumed ? 60 * (minute - 60) : 0,
});

describe("the rules", { timeout: 60_000, ...skipWhen(missingPrometheus) }, () => {
  it.each<[string, History, string[]]>([
    ["a rolling restart of 48 minutes", rollingRestart(78), []],
    [
      "a rolling restart that gets stuck",
      rollingRestart(120),
      ["ProcessDown", "BrokerMissing", "UnderReplicated"],
    ],
    ["a job that ran for an hour", groupThatLeavesAt(60), []],
    ["a service that has stopped", groupThatLeavesAt(240), ["GroupStopped"]],
    ["a disk that stays 80% full", disk(() => 400), []],
    ["a disk that fills", disk((minute) => 800 - minute), ["DiskFilling"]],
    ["an unused port of an extra broker", { [of("up", { ottla_role: "extra-broker" })]: () => 0 }, []],
    [
      "the counts of a former controller",
      { [of(`${controller}offlinepartitionscount`, { instance: "1" })]: () => 5 },
      [],
    ],
    ["a note", { [of("ottla_node_problems", { kind: "logs-set-aside" })]: () => 1 }, []],
    [
      "a slow broker",
      {
        [of("ottla_node_problems", { kind: "slow-broker" })]: () => 1,
        [of("ottla_slow_broker_delay_ms", { broker: "2", part: "disk" })]: () => 200,
      },
      ["SlowBroker"],
    ],
    ["a hung disk", { [of("ottla_node_problems", { kind: "disk-hung" })]: () => 1 }, ["NodeProblem"]],
    [
      "a crash loop",
      { [of("process_start_time_seconds")]: (minute) => 180 * Math.floor(minute / 3) },
      ["ProcessRestarting"],
    ],
    [
      "missing replicas, while a node restarts every ten minutes",
      {
        [of("process_start_time_seconds")]: (minute) => 600 * Math.floor(minute / 10),
        [of(underReplicated)]: () => 1,
      },
      ["UnderReplicated"],
    ],
    [
      "an unclean election",
      {
        [of("kafka_controller_controllerstats_uncleanleaderelections_total")]: (minute) => Number(minute > 9),
      },
      ["UncleanElection"],
    ],
    [
      "little memory",
      { [of("process_resident_memory_bytes")]: () => 95, [of("ottla_memory_limit_bytes")]: () => 100 },
      ["MemoryHigh"],
    ],
    ["an authority with a month left", { [certificate("expiry_days")]: () => 30 }, []],
    ["an authority on an older node", { [certificate("expiry_days")]: () => 13 }, ["CertificateExpiring"]],
    ["a blocked queue", { [queue("blocked_partitions")]: () => 1 }, ["QueueStuck"]],
    [
      "a queue that has lost its workers",
      {
        [queue("waiting_seconds")]: (minute) => 60 * minute,
        [queue("members")]: (minute) => Number(minute < 5),
      },
      ["QueueStuck"],
    ],
    [
      "an abandoned queue",
      {
        [queue("waiting_seconds")]: () => 9_000,
        [queue("members")]: () => 0,
        [queue("failed_records")]: () => 7,
      },
      [],
    ],
    ["a backlog near its retention", { [queue("retention_ratio")]: () => 0.6 }, ["QueueRetention"]],
    ["a deleted job", { [queue("deleted_records")]: (minute) => Number(minute > 60) }, ["QueueRetention"]],
    ["delayed jobs", { [queue("delayed_records")]: () => 5_000, [queue("members")]: () => 1 }, []],
    ["a rejected job", { [queue("failed_records")]: (minute) => Number(minute > 60) }, ["QueueFailing"]],
    [
      "a worker's first dead letter",
      { [queue("failed_records")]: () => 0, [deadLetters]: () => 1 },
      ["QueueFailing"],
    ],
    ["dead letters of a consumer group", { [deadLetters]: (minute) => minute }, []],
    ["a failing mirror", { [of("ottla_mirror_problems")]: () => 1_000 }, ["MirrorFailing"]],
    ["a mirror that falls behind", { [mirrorLag("seconds")]: (minute) => 5 * minute }, ["MirrorLagging"]],
    [
      "a first copy in which one topic waits for another",
      { [mirrorLag("records")]: (minute) => 900 - minute, [mirrorLag("records", "u")]: () => 900 },
      [],
    ],
    [
      "a first copy that stalls",
      { [mirrorLag("records")]: (minute) => Math.max(800, 900 - minute) },
      ["MirrorLagging"],
    ],
    [
      "a healthy mirror, and a broker that is cut off",
      {
        [mirrorLag("records")]: () => 50,
        [mirrorLag("seconds")]: () => 5,
        [of("ottla_mirror_problems")]: () => 0,
        [mirrorLag("seconds", "t", "1")]: (minute) => 60 * minute,
        [of("ottla_mirror_problems", { instance: "1" })]: () => 1,
      },
      [],
    ],
    ["a store that is down for five minutes", { ...failingReads(100, 65), ...uploadsResumeAt(65) }, []],
    ["a store that fails a request now and then", failingReads(1), []],
    ["a store that refuses reads", failingReads(100), ["RemoteStoreFailing"]],
    ["uploads that stall", uploadsResumeAt(90), ["UploadsOverdue"]],
    ["a dormant tiering setting", { [of("ottla_node_problems", { kind: "tiering-dormant" })]: () => 1 }, []],
    [
      "paused deletions in the store",
      { [of("ottla_node_problems", { kind: "remote-deletion-paused" })]: () => 1 },
      ["NodeProblem"],
    ],
    ["a backup every two hours", backup(120), []],
    ["a backup that stalls", backup(5, 90), ["BackupStale"]],
    [
      "a backup that fails for ten minutes, and is restarted",
      {
        ...backup(5, 75),
        [ofBackup("ottla_backup_problems")]: (minute) => Number(minute >= 65 && minute < 75),
        [ofBackup("up")]: (minute) => Number(minute < 72 || minute >= 75),
      },
      [],
    ],
    [
      "an incomplete backup",
      { ...backup(5), [ofBackup("ottla_backup_problems")]: () => 1 },
      ["BackupFailing"],
    ],
    ["a backup that cannot start", { [ofBackup("up")]: () => 0 }, ["BackupDown"]],
    ["a backup that is gone", { [ofBackup("up")]: (minute) => (minute < 60 ? 1 : "stale") }, ["BackupDown"]],
    [
      "a backup that crashes at once",
      { [ofBackup("up")]: (minute) => (minute % 4 === 0 ? 1 : "stale") },
      ["BackupDown"],
    ],
    [
      "a backup that keeps crashing before its first checkpoint",
      { ...backup(5), [ofBackup("ottla_backup_store_requests_total")]: (minute) => minute % 15 },
      ["BackupDown"],
    ],
  ])("%s", (_, history, expected) => expectAlerts(history, expected));

  it("name an expiring certificate once, however many nodes have it", () => {
    const named = { subject: "CN=CA", origin: "ssl.truststore.location (/ca.pem)", expires: "2030-01-02" };
    const input_series = ["0", "1"].flatMap((instance) => [
      { series: certificate("expiry_days", { instance }), values: "5x20" },
      { series: certificate("info", { instance, ...named }), values: "1x20" },
    ]);
    const alert = {
      exp_labels: { ottla_cluster: "a", listener: "SSL", store: "trust", severity: "warning", ...named },
      exp_annotations: {
        summary: "The certificate CN=CA of listener SSL has 5 days left.",
        description:
          "Renew it in ssl.truststore.location (/ca.pem), where it is valid until 2030-01-02. " +
          "If it is an authority that nothing uses, remove it.",
        runbook_url: "docs/operate/alerts.md#ottlacertificateexpiring",
      },
    };
    const alert_rule_test = [
      { eval_time: "20m", alertname: "OttlaCertificateExpiring", exp_alerts: [alert] },
    ];
    expectPasses({ interval: "1m", input_series, alert_rule_test }, rules);
  });

  it("one cluster's controller and restart hide nothing in another", () => {
    const other = { ottla_cluster: "b" };
    const history: History = {
      [of("up", other)]: () => 1,
      [of(underReplicated, other)]: (minute) => Number(minute > 40 && minute < 70),
    };
    expectAlerts({ ...rollingRestart(78), ...history }, ["NoController", "UnderReplicated"], {
      cluster: "b",
    });
  });
});

it("every alert selects by cluster, and has its remedy in the manual", () => {
  const page = readFileSync(join(deploy, "../docs/operate/alerts.md"), "utf8");
  expect(page.match(/(?<=^### ).*/gm)).toEqual(rules.map(({ alert }) => alert));
  for (const { alert, expr, annotations } of rules) {
    expect(annotations.runbook_url).toContain(`/operate/alerts.md#${alert.toLowerCase()}`);
    expect(expr).not.toMatch(/\{(?!ottla_cluster!="")/);
  }
});

it("Compose mounts files that exist, and its two configurations differ only in the login", () => {
  const { prometheus, grafana } = readDeployed("compose.monitoring.yaml").services;
  const sources = [...prometheus.volumes, ...grafana.volumes].map((one) => one.split(":")[0]);
  expect(sources.filter((one) => !existsSync(join(deploy, one)))).toEqual(["prometheus"]);
  const secure = readDeployed("monitoring/prometheus-secure.yaml");
  for (const key of ["scheme", "tls_config", "authorization"]) delete secure.scrape_configs[0][key];
  expect(secure).toEqual(readDeployed("monitoring/prometheus.yaml"));
});

describe("the chart", { timeout: 60_000, ...skipWhen(missingHelm ?? missingPrometheus) }, () => {
  const on = { enabled: true };
  const cluster = "streams/events-ottla";
  const withBackup = { backup: { ...on, url: "s3://bucket/events" } };
  const rulesOf = (values: object, others: object = {}): Rule[] =>
    rendered({ metrics: { serviceMonitor: on, rules: { ...on, ...values } }, ...others }).one(
      "PrometheusRule",
    ).spec.groups[0].rules;

  it("alerts on its own release only, also when all its pods are gone", () => {
    expectAlerts(rollingRestart(120), ["NoController"], { used: rulesOf({}), cluster });
  });

  it("misses a backup that has never started, but not one that was turned off", () => {
    expectAlerts({}, ["NoController", "BackupDown"], { used: rulesOf({}, withBackup), cluster });
    expect(rulesOf({}).map(({ alert }) => alert)).not.toContain("OttlaBackupDown");
  });

  it("labels nodes, extra brokers, workers and the backup", () => {
    const values = { metrics: { serviceMonitor: on }, brokersPerNode: 2, connect: on, ...withBackup };
    const monitors = rendered(values).ofKind("ServiceMonitor");
    const labels = monitors
      .flatMap(({ spec }) => spec.endpoints)
      .map(({ relabelings }) => relabelings.map((one: Labels) => `${one.targetLabel}=${one.replacement}`));
    expect(labels).toEqual(
      ["node", "extra-broker", "connect", "backup"].map((role) => [
        `ottla_cluster=${cluster}`,
        `ottla_role=${role}`,
      ]),
    );
  });

  it("leaves out alerts, links to the user's manual, and refuses what would have no effect", () => {
    const [first] = rulesOf({ disabled: ["OttlaNoController"], docsUrl: "https://example.org/docs/" });
    expect(first!.annotations.runbook_url).toBe(
      "https://example.org/docs/operate/alerts.md#ottlapartitionsoffline",
    );
    expect(() => rulesOf({ disabled: ["Typo"] })).toThrow("there is no alert named Typo");
    expect(template({ metrics: { rules: on } }).stderr).toContain("needs metrics.serviceMonitor.enabled");
  });

  it("works without the values that 0.4 lacks", () => {
    expect(rendered({ metrics: { rules: null, dashboard: null } }).ofKind("PrometheusRule")).toEqual([]);
    expect(rulesOf({ labels: null, disabled: null, docsUrl: null }, withBackup)).toHaveLength(rules.length);
  });

  it("gives each release the same dashboard under its own uid", () => {
    const [one, other] = ["one", "other"].map((name) => {
      const values = {
        fullnameOverride: name,
        metrics: { dashboard: { ...on, labels: null, annotations: null } },
      };
      const { metadata, data } = rendered(values).one("ConfigMap", `${name}-dashboard`);
      expect(metadata.labels.grafana_dashboard).toBe("1");
      return JSON.parse(String(Object.values(data)[0]));
    });
    expect(one.panels).toEqual(dashboard.panels);
    expect(one.templating.list[1].current.value).toBe("streams/one");
    expect(one.uid).not.toBe(other.uid);
  });
});
