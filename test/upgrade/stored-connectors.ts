// test: the connectors of connect-N.tar.gz. They need no server, and cover every place where Connect keeps
// offsets. Their paths are relative, because offsets contain them and the archive is unpacked elsewhere.
import { mkdirSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { Workers } from "../process/connect/workers.ts";
import { createPipelineFiles, filePipelines, type Pipeline } from "./connect-pipelines.ts";

type Mode = "group" | "standalone";

/** The earlier release leaves these connectors in a state other than running. */
export const heldConnectors = [
  { name: "group-lines", action: "pause", state: "PAUSED" },
  { name: "group-inbox", action: "stop", state: "STOPPED" },
];

/** Changes the working directory of this process, and so of the workers that it starts. */
export function inFolder(path: string): Disposable {
  const before = process.cwd();
  process.chdir(path);
  return { [Symbol.dispose]: () => process.chdir(before) };
}

function sql(file: string, statement: string) {
  using database = new DatabaseSync(file, { timeout: 10_000 });
  return database.prepare(statement).all();
}

export function createFiles(mode: Mode): void {
  mkdirSync(mode);
  createPipelineFiles(mode);
  sql(`${mode}/in.db`, "CREATE TABLE items (id integer PRIMARY KEY)");
  sql(`${mode}/out.db`, "CREATE TABLE copied (id integer)");
}

export function storedPipelines(mode: Mode): Pipeline[] {
  return [
    ...filePipelines(mode, `${mode}-`),
    {
      name: `${mode}-items`,
      config: {
        "connector.class": "jdbc-source",
        "connection.url": `jdbc:sqlite:${mode}/in.db`,
        mode: "incrementing",
        "incrementing.column.name": "id",
        "table.whitelist": "items",
        "topic.prefix": `${mode}-`,
        "poll.interval.ms": 200,
        ...(mode === "group" && { "offsets.storage.topic": "items-offsets" }),
      },
      write: (ids) => sql(`${mode}/in.db`, `INSERT INTO items VALUES ${ids.map((id) => `(${id})`).join()}`),
    },
    {
      name: `${mode}-copied`,
      config: {
        "connector.class": "jdbc-sink",
        "connection.url": `jdbc:sqlite:${mode}/out.db`,
        "table.name.format": "copied",
        // Keeps the offsets in the database.
        "exactly.once": true,
      },
      read: () => sql(`${mode}/out.db`, "SELECT id FROM copied").map(({ id }) => Number(id)),
    },
  ];
}

/** A worker in a group, and a standalone one that runs the files in `connectors`. */
export async function startWorkers(bootstrap: string, launcher?: string) {
  await using stack = new AsyncDisposableStack();
  const group = stack.use(new Workers(bootstrap, ["--group", "connect"], launcher));
  const standalone = stack.use(new Workers(bootstrap, ["connectors"], launcher));
  const both = [group, standalone];
  await Promise.all(both.map((workers) => workers.start()));
  const started = stack.move();
  return {
    group,
    standalone,
    stop: () => Promise.all(both.map((workers) => workers.end(workers.ports[0]!, "SIGTERM"))),
    [Symbol.asyncDispose]: () => started.disposeAsync(),
  };
}

interface Expanded {
  readonly info: { readonly config: object };
  readonly status: { readonly connector: { readonly state: string } };
}

export async function connectorsOf(
  workers: Workers,
): Promise<Record<string, { config: object; state: string }>> {
  const { body } = await workers.request("GET", "/connectors?expand=info&expand=status");
  return Object.fromEntries(
    Object.entries(body as Record<string, Expanded>).map(([name, { info, status }]) => [
      name,
      { config: info.config, state: status.connector.state },
    ]),
  );
}
