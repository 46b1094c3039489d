// test: what callers of the REST API can and cannot make a group of workers do or reveal. Tasks run in
// threads.
import { existsSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { realClientEnv } from "../../base/real/client-env.ts";
import { suiteFolder } from "../../test/support/folders.ts";
import { Cluster } from "../../testing/index.ts";
import type { ValidationResponse } from "../config/validation.ts";
import { logThrough } from "../runtime/log-lines.ts";
import { ConnectWorker } from "../worker.ts";

const folder = suiteFolder();
const allowed = join(folder, "allowed");
const module = `
import { writeFileSync } from "node:fs";
import { filePath, ignored, secret, source, text } from "${new URL("../index.ts", import.meta.url)}";

export const careless = source({
  options: {
    pin: secret("", ""), url: text("", ""), tag: text("", ""), failsIn: text("", ""), found: text("", null),
    file: filePath("", null), retries: ignored("It never retries."),
  },
  check({ options, warn }) {
    if (options.url.includes("?")) warn("url: its parameters have no effect");
    if (options.file !== null) writeFileSync(options.file, "checked");
    return options.failsIn === "check" ? { url: "refused: " + JSON.stringify(options) } : {};
  },
  partitions({ options }) {
    if (options.failsIn === "partitions") throw new Error("refused: " + JSON.stringify(options));
    return [{ tag: options.tag, name: "\${env:NOT_A_VARIABLE}" }];
  },
  async *read({ options, partition, log, stalled, checkPath, signal }) {
    const quoted = JSON.stringify(options);
    if (options.found !== null) checkPath(options.found);
    log("polled " + (partition.tag === options.tag) + " " + quoted);
    if (options.failsIn === "read") throw new Error("refused: " + quoted);
    if (options.failsIn === "timer") setTimeout(() => { throw new Error("refused: " + quoted); });
    if (options.failsIn === "stall") {
      stalled("refused: " + quoted);
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
    }
  },
});
`;
const logged: string[] = [];
let cluster: Cluster;
let workers: ConnectWorker[];

beforeAll(async () => {
  mkdirSync(allowed);
  writeFileSync(join(folder, "careless.mjs"), module);
  writeFileSync(join(allowed, "secrets"), "tag=variable-leak");
  cluster = await Cluster.start({ brokers: 1 });
  const settings = {
    "bootstrap.servers": cluster.bootstrap,
    "group.id": "guards",
    "offset.storage.partitions": 1,
    "status.storage.partitions": 1,
    listeners: "http://127.0.0.1:0",
    "rest.advertised.host.name": "localhost",
    connectors: join(folder, "careless.mjs"),
    "files.allowed": allowed,
    "config.providers.file.param.allowed.paths": allowed,
    "topic.tracking.allow.reset": false,
    "plugin.path": "/usr/share/java",
  };
  const start = () => {
    const log = logThrough((level, fields, message) =>
      logged.push(`${level} ${JSON.stringify(fields)} ${message}`),
    );
    return ConnectWorker.start({ settings, env: { ...realClientEnv(), log } });
  };
  workers = [await start(), await start()];
});

afterAll(async () => {
  await Promise.all((workers ?? []).map((worker) => worker.close()));
  await cluster?.[Symbol.asyncDispose]();
});

/** Changes go to the follower, which forwards them. */
async function call(method: string, path: string, body?: unknown, worker = workers[1]!) {
  const headers = { "content-type": "application/json" };
  const response = await fetch(worker.localUrl + path, { method, headers, body: JSON.stringify(body) });
  return { status: response.status, text: await response.text() };
}
const read = async (path: string): Promise<string> =>
  (await Promise.all(workers.map((worker) => call("GET", path, undefined, worker))))
    .map(({ text }) => text)
    .join();
const base = { "connector.class": "careless", topic: "t", "poll.interval.ms": "50" };
const pathOf = (name: string): string => `/connectors/${encodeURIComponent(name)}`;
const put = (name: string, config: object) => call("PUT", `${pathOf(name)}/config`, { ...base, ...config });
const validate = (config: object) =>
  call("PUT", "/connector-plugins/careless/config/validate", { name: "v", ...base, ...config });
const linesWith = (text: string): string[] => logged.filter((line) => line.includes(text));

describe("secrets", () => {
  const secrets = {
    pin: "option-leak",
    url: "postgres://app:url-leak@db/x",
    tag: `\${file:${allowed}/secrets:tag}`,
  };

  it("are not in the responses of validation", async () => {
    const failing = [{ failsIn: "check" }, { "poll.interval.ms": secrets.tag }];
    for (const config of failing.map((item) => ({ ...secrets, ...item }))) {
      const texts = [(await validate(config)).text, (await put("invalid", config)).text];
      for (const text of texts) expect(text).toMatch(/refused|Invalid value \$\{file/);
      expect(texts.join()).not.toContain("-leak");
    }
  });

  it.each(["partitions", "read", "timer", "stall"])(
    "that a connector quotes in %s are hidden",
    async (failsIn) => {
      expect((await put(failsIn, { ...secrets, failsIn, "errors.restart": "never" })).status).toBe(201);
      const status = async () => (await read(`/connectors/${failsIn}/status`)) + (await read("/ottla/tasks"));
      await expect.poll(status).toMatch(new RegExp(`refused: .*?failsIn[^a-z]+${failsIn}`));
      const shown = [
        await status(),
        await read(`/connectors/${failsIn}/tasks`),
        await read("/ottla/logs"),
        ...logged,
      ];
      expect(shown.join()).not.toContain("-leak");
      expect(JSON.stringify(workers[0]!.herder.state.configs.get(failsIn))).not.toContain("variable-leak");
      expect(linesWith("polled false")).toEqual([]);
      await call("DELETE", pathOf(failsIn));
    },
  );
});

describe("files.allowed", () => {
  it("is checked before the connector sees a path", async () => {
    const outside = join(folder, "outside");
    symlinkSync(outside, join(allowed, "link"));
    for (const file of [outside, join(allowed, "link"), `${allowed}/../outside`]) {
      expect((await validate({ file })).text).toContain("leads outside");
      expect((await put("files", { file })).status).toBe(400);
    }
    expect(existsSync(outside)).toBe(false);
    expect((await validate({ file: join(allowed, "new") })).text).toContain('"error_count":0');
  });

  it("fails a task that finds a path outside", async () => {
    await put("found", { found: folder });
    await expect.poll(() => read("/connectors/found/status")).toContain("leads outside");
    await call("DELETE", pathOf("found"));
  });
});

it("a request cannot make a worker import a module", async () => {
  const file = join(allowed, "planted.mjs");
  writeFileSync(file, `import fs from "node:fs"; fs.writeFileSync(${JSON.stringify(`${file}.ran`)}, "");`);
  for (const name of [file, pathToFileURL(file).href]) {
    const configs = [
      { "connector.class": name, connectors: name },
      { transforms: "a", "transforms.a.type": name },
      { "value.converter": name },
    ];
    for (const config of configs) expect((await put("planted", config)).status).toBe(400);
    expect((await call("GET", `/connector-plugins/${encodeURIComponent(name)}/config`)).status).toBe(404);
  }
  expect(existsSync(`${file}.ran`)).toBe(false);
});

it("a setting without effect shows in validation, and once in the log", async () => {
  const config = {
    retries: "3",
    colour: "red",
    url: "db://a?b",
    "value.converter": "StringConverter",
    "value.converter.size": "1",
  };
  const answer = JSON.parse((await validate(config)).text) as ValidationResponse;
  const warned = answer.configs.filter(({ value }) => value.warnings).map(({ value }) => value.name);
  expect([answer.error_count, warned.sort()]).toEqual([
    0,
    ["colour", "retries", "url", "value.converter.size"],
  ]);
  await put("warned", config);
  await expect.poll(() => linesWith('"warned","task":0} polled')).not.toEqual([]);
  expect(linesWith("retries has no effect")).toHaveLength(1);
  expect(linesWith("plugin.path has no effect")).toHaveLength(workers.length);
  await call("DELETE", pathOf("warned"));
});

it("topic.tracking.allow.reset=false refuses a reset", async () => {
  expect((await call("PUT", "/connectors/any/topics/reset")).status).toBe(403);
});

it("names stay text in URLs and metrics, and may not contain control characters", async () => {
  for (const name of ["a\u001b[2J", "a\nb", ".."]) {
    expect((await call("POST", "/connectors", { name, config: base })).status).toBe(400);
  }
  const name = 'a"} 1 \\/?#';
  await put(name, {});
  await expect.poll(() => read("/metrics")).toContain('connector="a\\"} 1 \\\\/?#"');
  expect((await call("DELETE", pathOf(name))).status).toBe(204);
});

it("a log level applies to one connector, on every worker of the group", async () => {
  const polls = (name: string): number => linesWith(`"${name}","task":0} polled`).length;
  await call("PUT", "/admin/loggers/ottla.connect.quiet?scope=cluster", { level: "warn" });
  await expect.poll(() => read("/admin/loggers/ottla.connect.quiet")).toMatch(/WARN.*WARN/);
  await put("quiet", {});
  await expect.poll(() => read("/connectors/quiet/status")).toContain('"id":0,"state":"RUNNING"');
  await put("loud", {});
  await expect.poll(() => polls("loud")).toBeGreaterThan(2);
  expect(polls("quiet")).toBe(0);
  for (const worker of workers) await call("PUT", "/admin/loggers/root", { level: "INFO" }, worker);
  await expect.poll(() => polls("quiet")).toBeGreaterThan(0);
});
