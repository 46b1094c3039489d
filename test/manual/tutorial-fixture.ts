// test: the project and the PostgreSQL server of docs/tutorial.md. test/connect/manual/tutorial.test.ts
// follows the steps up to the shop's tests, and test/containers/tutorial.test.ts those with containers.
import type { TestContext } from "vitest";
import { startPostgres } from "../connect/servers/postgres.ts";
import { InstalledProject, pack } from "../package/installed-project.ts";
import { PageRunner } from "./page-runner.ts";
import { type Block, blocksOf, type Page, readPages } from "./pages.ts";

const [page] = readPages("docs/tutorial.md") as [Page];

/** The blocks from the first heading to the second. The test's own `psql` replaces that of the container. */
export function blocksBetween(from: string, to: string): Block[] {
  const [start, end] = [from, to].map((heading) => page.text.indexOf(`\n## ${heading}`)) as [number, number];
  if (start < 0 || end < start) throw new Error(`${page.path} has no steps from "${from}" to "${to}"`);
  const steps = page.text.slice(start, end);
  const text = steps.replace(/docker exec (-i )?shop-db psql/g, "psql -h 127.0.0.1 -p 5432");
  return blocksOf({ path: page.path, text });
}

/** Sets up what the tutorial's `npm install` and `docker run` do. */
export async function startShop(
  stack: AsyncDisposableStack,
  test: TestContext,
  { ports, env }: { ports: Map<number, number>; env: Record<string, string> },
): Promise<{ runner: PageRunner; folder: string }> {
  const packed = stack.adopt(pack(), (one) => one.remove());
  const files = { "package.json": '{ "type": "module" }' };
  const { path: folder } = new InstalledProject(packed, { name: "shop", files, tools: ["pg"] });

  const [, user, password] = /POSTGRES_USER=(\w+) -e POSTGRES_PASSWORD=(\w+)/.exec(page.text)!;
  const postgres = stack.use(await startPostgres({ tls: false }));
  const database = stack.use(await postgres.createDatabase(user));
  await database.sql(`CREATE ROLE ${user} SUPERUSER LOGIN PASSWORD '${password}'`);

  const surroundings = {
    ports: new Map([...ports, [5432, postgres.port]]),
    env: { ...env, KAFKA_BOOTSTRAP: `127.0.0.1:${ports.get(9092)}`, PGPASSWORD: password! },
    hasBrokers: true,
  };
  const runner = stack.use(new PageRunner(folder, surroundings, test.expect));
  test.onTestFailed(() => void process.stderr.write(`${page.path}:\n${runner.transcript.slice(-6_000)}\n`));
  return { runner, folder };
}
