// test: every example in the Connect pages works, from the packed package and against the real servers.

import { afterAll, beforeAll, describe, it } from "vitest";
import { freePort } from "../../../base/real/free-ports.ts";
import { Cluster } from "../../../testing/index.ts";
import { PageRunner, type Surroundings } from "../../manual/page-runner.ts";
import { blocksOf, readPages } from "../../manual/pages.ts";
import { InstalledProject, type PackageFolder, pack } from "../../package/installed-project.ts";
import { skipWhen } from "../../parts/missing.ts";
import { password, type TestDatabase } from "../servers/database-server.ts";
import { missingHdfs, startHdfs } from "../servers/hdfs.ts";
import { missingMysql, startMysql } from "../servers/mysql.ts";
import { missingOpensearch, startOpensearch } from "../servers/opensearch.ts";
import { missingPostgres, startPostgres } from "../servers/postgres.ts";
import { missingS3, startS3 } from "../servers/s3.ts";

const pages = readPages("docs/guide/connect/*.md").filter((page) => blocksOf(page).length > 0);

const optionalPackages = ["pg", "mysql2", "@aws-sdk/client-s3", "hyparquet-writer"];

/** Starts the servers whose ports the examples mention. */
async function surroundingsOf(examples: string, stack: AsyncDisposableStack): Promise<Surroundings> {
  const cluster = stack.use(await Cluster.start({ brokers: 1 }));
  const ports = new Map([[9092, Number(cluster.bootstrap.split(":")[1])]]);
  for (const port of [8080, 8083, 8084]) ports.set(port, await freePort());
  const start = async <T extends AsyncDisposable & { port: number }>(port: number, how: () => Promise<T>) => {
    if (!examples.includes(String(port))) return null;
    const server = stack.use(await how());
    ports.set(port, server.port);
    return server;
  };
  let database: TestDatabase | undefined;
  const postgres = await start(5432, startPostgres);
  if (postgres !== null) {
    database = stack.use(await postgres.createDatabase("shop"));
    await database.sql(`CREATE ROLE app LOGIN PASSWORD '${password}'`);
  }
  const mysql = await start(3306, startMysql);
  if (mysql !== null) {
    const own = stack.use(await mysql.createDatabase("shop"));
    await own.sql(`CREATE USER app IDENTIFIED BY '${password}'`);
    database ??= own;
  }
  await (await start(8333, startS3))?.createBucket("lake");
  await (await start(9870, startHdfs))?.createFolder("/lake");
  await start(9200, startOpensearch);
  const env = {
    KAFKA_BOOTSTRAP: cluster.bootstrap,
    OTTLA_CONNECT_URL: `http://127.0.0.1:${ports.get(8083)}`,
    DB_PASSWORD: password,
    PGPASSWORD: password,
    AWS_ACCESS_KEY_ID: "writer",
    AWS_SECRET_ACCESS_KEY: "writer-secret",
  };
  return { ports, env, hasBrokers: true, sql: (text) => database!.sql(text) };
}

const missing = missingPostgres ?? missingMysql ?? missingS3 ?? missingHdfs ?? missingOpensearch;

describe.concurrent("the examples", skipWhen(missing), () => {
  let packed: PackageFolder;

  beforeAll(() => {
    packed = pack();
  }, 300_000);

  afterAll(() => packed?.remove());

  it.for(pages)("in $path work", { timeout: 400_000 }, async ({ path, text }, { expect, onTestFailed }) => {
    await using stack = new AsyncDisposableStack();
    const blocks = blocksOf({ path, text });
    // What `npm init` writes.
    const files = { "package.json": '{ "name": "example", "type": "commonjs" }' };
    const project = new InstalledProject(packed, { name: path, files, tools: optionalPackages });
    const surroundings = await surroundingsOf(blocks.map((block) => block.text).join(), stack);
    const runner = stack.use(new PageRunner(project.path, surroundings, expect));
    onTestFailed(() => void process.stderr.write(`${path}:\n${runner.transcript.slice(-6_000)}\n`));
    await runner.follow(blocks);
  });
});
