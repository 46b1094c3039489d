// test: gives a page of the manual a project, a cluster and free ports, and follows it.
import { join } from "node:path";
import type { TestContext } from "vitest";
import { freeFirstPort, freePort } from "../../base/real/free-ports.ts";
import { Cluster } from "../../testing/index.ts";
import { portsOf } from "../../tools/cli/launch/ports.ts";
import { InstalledProject, type PackageFolder } from "../package/installed-project.ts";
import { PageRunner } from "./page-runner.ts";
import { blocksOf, isRun, type Page } from "./pages.ts";

/** The packages that a page's project has besides Ottla. */
export const tools = [
  "typescript",
  "@types/node",
  "vitest",
  "testcontainers",
  "zod",
  ...["api", "context-async-hooks", "core", "sdk-trace"].map((name) => `@opentelemetry/${name}`),
];

/** Brokers in this process start faster, but these commands start or need processes. */
const needsProcesses = /ottla (chaos|start)|ottla dev .*--(secure|no-console)/;

export async function followPage(page: Page, packed: PackageFolder, test: TestContext): Promise<void> {
  const files = { "package.json": '{ "type": "module" }' };
  const project = new InstalledProject(packed, { name: page.path, files, tools });
  const blocks = blocksOf(page);
  const hasBrokers = !blocks.some((block) => isRun(block) && needsProcesses.test(block.text));
  await using cluster = hasBrokers ? await Cluster.start({ brokers: 3 }) : null;
  // A page may add a fourth broker.
  const bootstrap = cluster?.bootstrap ?? `127.0.0.1:${await freeFirstPort("127.0.0.1", 4)}`;
  const first = Number(/:(\d+)/.exec(bootstrap)![1]);
  // The manual's clients connect to 9093 if they use TLS.
  const ports = new Map([9092, 9093].map((port) => [port, first]));
  for (const port of [8080, 8081, 8083, 9095]) ports.set(port, await freePort());
  if (cluster === null) ports.set(9094, portsOf(first, 1).http);
  else ports.set(8081, Number(new URL(cluster.schemaRegistry).port));
  const env = {
    KAFKA_BOOTSTRAP: bootstrap,
    OTTLA_CONNECT_URL: `http://127.0.0.1:${ports.get(8083)}`,
    XDG_CONFIG_HOME: join(project.path, ".config"),
    SPARE_PORT: String(ports.get(9095)),
  };
  await using runner = new PageRunner(project.path, { ports, env, hasBrokers }, test.expect);
  test.onTestFailed(() => void process.stderr.write(`${page.path}:\n${runner.transcript.slice(-6_000)}\n`));
  await runner.follow(blocks);
}
