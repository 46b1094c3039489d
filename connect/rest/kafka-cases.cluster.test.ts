// test: the REST API of a worker in a group responds as Kafka Connect's does.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type Case, casesOf, expectLike } from "../../test/connect/case-data.ts";
import { suiteFolder } from "../../test/support/folders.ts";
import { until } from "../../test/support/until.ts";
import { Cluster } from "../../testing/index.ts";
import { ConnectWorker } from "../worker.ts";
import { type ApiDeps, ConnectorsApi } from "./connectors-api.ts";

const folder = suiteFolder();
const file = join(folder, "a.txt");
let cluster: Cluster;
let worker: ConnectWorker;
let own: string;

const withFile = (value: unknown): unknown => JSON.parse(JSON.stringify(value).replaceAll("/a.txt", file));

/** Ottla adds the file's identity to the offset of file-source, and the time of progress to a status. */
const withoutAdditions = (key: string, value: unknown): unknown =>
  ["inode", "checksum", "head", "modifiedMs", "older", "last_progress"].includes(key) ? undefined : value;

async function call(method: string, path: string, body?: unknown): Promise<Response> {
  const headers = { "content-type": "application/json" };
  return await fetch(own + path, {
    method,
    headers,
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
}

/** Polls until the response satisfies `isReached`. */
async function waitForBody(path: string, isReached: (body: never) => boolean): Promise<void> {
  await until(`the expected body of ${path}`, async () => {
    const response = await call("GET", path);
    return response.status === 200 && isReached((await response.json()) as never);
  });
}

const isRunning = (status: { connector: { state: string }; tasks: { state: string }[] }): boolean =>
  status.connector.state === "RUNNING" && status.tasks.length === 1 && status.tasks[0]!.state === "RUNNING";

async function prepare(given: string): Promise<void> {
  if (given === "running" || given === "stopped") {
    const config = { "connector.class": "FileStreamSource", file, topic: "t" };
    await call("POST", "/connectors", { name: "c", config });
    await waitForBody("/connectors/c/status", isRunning);
    // The source stores the position 0 before it reads the file.
    const isAtEnd = ({ offsets }: { offsets: { offset: { position: number } }[] }): boolean =>
      offsets[0]?.offset.position === 10;
    await waitForBody("/connectors/c/offsets", isAtEnd);
    await waitForBody("/connectors/c/topics", ({ c }: { c: { topics: string[] } }) => c.topics.length === 1);
  }
  if (given !== "stopped") return;
  await call("PUT", "/connectors/c/stop");
  await waitForBody("/connectors/c/tasks", (tasks: unknown[]) => tasks.length === 0);
}

async function clear(): Promise<void> {
  if ((await call("GET", "/connectors/c")).status === 404) return;
  await call("PUT", "/connectors/c/stop");
  await waitForBody("/connectors/c/tasks", (tasks: unknown[]) => tasks.length === 0);
  await call("DELETE", "/connectors/c/offsets");
  await call("DELETE", "/connectors/c");
}

beforeAll(async () => {
  writeFileSync(file, "one\ntwo34\n");
  cluster = await Cluster.start({ brokers: 1 });
  worker = await ConnectWorker.start({
    tasks: "here",
    settings: {
      "bootstrap.servers": cluster.bootstrap,
      "group.id": "workers",
      listeners: "http://127.0.0.1:0",
      "rest.advertised.host.name": "localhost",
      "rest.advertised.port": 8083,
    },
  });
  own = worker.localUrl;
  await waitForBody("/health", ({ status }: { status: string }) => status === "healthy");
});

afterAll(async () => {
  await worker?.close();
  await cluster?.[Symbol.asyncDispose]();
});

function withoutLeader(): ConnectorsApi {
  const herder = { isLeader: false, isReady: true, leaderUrl: null };
  return new ConnectorsApi({ herder } as unknown as ApiDeps);
}

describe("REST", () => {
  it.each(casesOf("rest").filter(({ given }) => given !== "no-leader"))("$name", async (one: Case) => {
    await prepare(one.given);
    try {
      const { method, path, body } = one.request;
      const response = await call(method, path, withFile(body ?? null) ?? undefined);
      const { status, headers = {}, body: expected } = one.expected;
      const text = await response.text();
      expect(response.status, text).toBe(status);
      for (const [name, value] of Object.entries(headers)) expectLike(response.headers.get(name), value);
      if (expected === undefined) expect(text).toBe("");
      else expectLike(JSON.parse(text, withoutAdditions), withFile(expected));
    } finally {
      await clear();
    }
  });

  it.each(casesOf("rest").filter(({ given }) => given === "no-leader"))(
    "$name",
    async ({ request, expected }) => {
      const asked = withoutLeader().create({
        ...request,
        query: new URLSearchParams(),
        params: {},
        authorization: null,
      });
      await expect(asked).rejects.toMatchObject({ status: expected.status, message: expected.body.message });
    },
  );
});
