// test: the shipped rules and dashboard, and a real Prometheus on loopback with the configuration of Compose.
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parse } from "yaml";
import { freePort } from "../../base/real/free-ports.ts";
import { until } from "../support/until.ts";

export type Labels = Record<string, string>;

export interface Rule {
  alert: string;
  expr: string;
  labels: Labels;
  annotations: Labels;
}

export const deploy = fileURLToPath(new URL("../../deploy", import.meta.url));
export const readDeployed = (path: string) => parse(readFileSync(join(deploy, path), "utf8"));
export const rules: Rule[] = readDeployed("helm/ottla/files/alerts.yaml").groups[0].rules;
export const dashboard: {
  panels: { targets?: { expr: string }[] }[];
  templating: { list: { type: string; query: string }[] };
} = readDeployed("helm/ottla/files/dashboard.json");
export const missingPrometheus: string | null = spawnSync("promtool", ["--version"]).error
  ? "Prometheus is missing (apt-get install prometheus)"
  : null;

/** The same rules with the label `pace="fast"`, which wait for seconds rather than minutes. */
const fastRules = rules.map((rule) => ({
  ...rule,
  expr: rule.expr.replace(/([<>]) (300|600|900)\b/g, "$1 3").replace("[1m]", "[3s]"),
  for: "1s",
  labels: { ...rule.labels, pace: "fast" },
}));

export interface Prometheus extends AsyncDisposable {
  api<Data>(path: string): Promise<Data>;
  query(expression: string): Promise<{ metric: Labels; value: [number, string] }[]>;
}

export async function startPrometheus(options: {
  /** It must have the files that the configuration names, apart from the rules. */
  folder: string;
  config: string;
  nodes: readonly string[];
  workers: readonly string[];
  backups?: readonly string[];
}): Promise<Prometheus> {
  const { folder, backups = [] } = options;
  const config = readDeployed(options.config);
  Object.assign(config.global, { scrape_interval: "2s", evaluation_interval: "1s" });
  const [nodes, workers, backup] = config.scrape_configs;
  nodes.static_configs[0].targets = options.nodes;
  Object.assign(workers, { dns_sd_configs: [], static_configs: [{ targets: options.workers }] });
  Object.assign(backup, { dns_sd_configs: [], static_configs: [{ targets: backups }] });
  writeFileSync(join(folder, "prometheus.yaml"), JSON.stringify(config));
  const groups = [
    { name: "ottla", rules },
    { name: "fast", rules: fastRules },
  ];
  writeFileSync(join(folder, "alerts.yaml"), JSON.stringify({ groups }));
  const address = `127.0.0.1:${await freePort()}`;
  const args = [
    "--config.file=prometheus.yaml",
    "--storage.tsdb.path=series",
    `--web.listen-address=${address}`,
    `--web.user-assets=${join(deploy, "../docs")}`,
    // This is the default from Prometheus 3 on.
    "--enable-feature=expand-external-labels",
  ];
  const env = { PATH: process.env.PATH, OTTLA_DOCS_URL: `http://${address}/user` };
  const child = spawn("prometheus", args, { cwd: folder, env });
  const exited = once(child, "exit");
  let output = "";
  child.stderr.on("data", (text) => (output += text));
  const api = async <Data>(path: string): Promise<Data> => {
    const response = await fetch(`http://${address}/api/v1/${path}`);
    if (!response.ok) throw new Error(`${decodeURIComponent(path)}: ${await response.text()}`);
    return ((await response.json()) as { data: Data }).data;
  };
  const query: Prometheus["query"] = async (expression) =>
    (await api<{ result: [] }>(`query?query=${encodeURIComponent(expression)}`)).result;
  const stop = async (): Promise<void> => {
    child.kill("SIGKILL");
    await exited;
  };
  const count = options.nodes.length + options.workers.length + backups.length;
  try {
    const patient = { retriesErrors: true, intervalMs: 250, state: () => output };
    await until("all targets are up", async () => (await query("up == 1")).length === count, patient);
  } catch (error) {
    await stop();
    throw error;
  }
  return { api, query, [Symbol.asyncDispose]: stop };
}
