// test: a group of workers with TLS and logins on their REST API, as the commands and other callers see it.
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { realClientEnv } from "../../base/real/client-env.ts";
import { fetchWith } from "../../base/real/http-client.ts";
import { hashPassword } from "../../base/real/password-hash.ts";
import { basicAuthorization } from "../../base/text.ts";
import { clientTlsOf } from "../../client/shells.ts";
import { TestWorker, untilAborted } from "../../test/connect/test-worker.ts";
import { PemFiles } from "../../test/security/pem-files.ts";
import { runMain } from "../../test/support/commands/run-main.ts";
import { Cluster } from "../../testing/index.ts";
import { ConnectWorker, type ConnectWorkerOptions, filePath, secret, source, text } from "../index.ts";
import { logThrough } from "../runtime/log-lines.ts";

const files = await PemFiles.create();
const { keyStore } = await files.issue("worker");
const token = "a-token-of-the-pipeline";
const tls = clientTlsOf(realClientEnv(), { caFile: files.caFile });
const callers = {
  ada: basicAuthorization("ada", "ada-pw"),
  bob: basicAuthorization("bob", "bob-pw"),
  nobody: null,
};
const logins = {
  "rest.password.file": files.write("passwords", `ada=${await hashPassword("ada-pw")}\nbob=bob-pw`),
  "rest.token.file": files.write("tokens", `pipeline=${token}`),
  "rest.writers": "ada,pipeline",
};
const https = {
  listeners: "https://127.0.0.1:0",
  "listeners.https.ssl.keystore.location": keyStore,
  "listeners.https.ssl.truststore.location": files.caFile,
};

/** The options with which tasks have started. */
const started: string[] = [];
const vault = source({
  options: { pin: secret("", null), user: text("", null), url: text("", null), file: filePath("", null) },
  async *read({ options, signal }) {
    started.push(`${options.user} ${options.pin} ${options.url}`);
    await untilAborted(signal);
    yield* [];
  },
});
const quoting = source({
  options: { body: text("") },
  async *read({ options, log }) {
    const message = `unknown code ${JSON.parse(options.body).code}`;
    log(message);
    yield* [];
    throw new Error(message);
  },
});
const feed = source({
  options: { url: text("") },
  start: { url: "" },
  async *read({ options, offset, signal }) {
    if (offset.url === "") yield [{ value: "row", offset: { url: options.url } }];
    await untilAborted(signal);
  },
});
const config = {
  "connector.class": "vault",
  topic: "vault",
  user: "1234-pin",
  pin: "1234-pin",
  url: "postgres://app:url-secret@db/shop",
};

let cluster: Cluster;
let leader: ConnectWorker;
let follower: ConnectWorker;
const logged: string[] = [];

function start(
  settings: Record<string, string>,
  connectors: ConnectWorkerOptions["connectors"] = { vault, feed, quoting },
): Promise<ConnectWorker> {
  const log = logThrough((level, fields, message) =>
    logged.push(`${level} ${message} ${JSON.stringify(fields)}`),
  );
  const sizes = { "offset.storage.partitions": 1, "status.storage.partitions": 1 };
  return ConnectWorker.start({
    settings: { "bootstrap.servers": cluster.bootstrap, ...sizes, ...settings },
    tasks: "here",
    connectors,
    env: { ...realClientEnv(), log },
  });
}

beforeAll(async () => {
  vi.stubEnv("STORE_PASSWORD", "store-pw");
  cluster = await Cluster.start({ brokers: 1 });
  const password = { "listeners.https.ssl.keystore.password": `\${env:STORE_PASSWORD}` };
  const allowed = { "config.providers.file.param.allowed.paths": files.folder };
  const settings = { "group.id": "secured", ...logins, ...https, ...password, ...allowed };
  const workers = [await start(settings), await start(settings)];
  await vi.waitUntil(() => workers.every(({ herder }) => herder.leaderUrl !== null), 30_000);
  leader = workers.find(({ herder }) => herder.isLeader)!;
  follower = workers.find(({ herder }) => !herder.isLeader)!;
}, 60_000);

afterAll(async () => {
  await Promise.all([leader?.close(), follower?.close()]);
  await cluster?.[Symbol.asyncDispose]();
  files[Symbol.dispose]();
  vi.unstubAllEnvs();
});

async function ask(caller: keyof typeof callers, method: string, path: string, body?: unknown) {
  const response = await fetchWith({ tls, authorization: callers[caller] }, new URL(path, follower.url), {
    method,
    headers: { "content-type": "application/json" },
    signal: AbortSignal.timeout(30_000),
    ...(body !== undefined && { body: JSON.stringify(body) }),
  });
  return { status: response.status, text: await response.text() };
}

describe("a group with TLS and logins", { timeout: 60_000 }, () => {
  it("lets writers change, readers read, and anyone check its health", async () => {
    const path = "/connectors/rights/config";
    expect((await ask("nobody", "GET", "/health")).status).toBe(200);
    for (const other of ["/", "/metrics", "/connectors", "/ottla/logs", "/admin/loggers", "/unknown"])
      expect([other, (await ask("nobody", "GET", other)).status]).toEqual([other, 401]);
    expect(await ask("bob", "PUT", path, config)).toEqual({
      status: 403,
      text: '{"error_code":403,"message":"The user bob may only read."}',
    });
    expect((await ask("ada", "PUT", path, config)).status).toBe(201);
    await expect
      .poll(async () => (await ask("bob", "GET", "/connectors/rights/tasks/0/status")).text)
      .toContain("RUNNING");
    expect((await ask("bob", "POST", "/ottla/connectors/rights/differences", config)).status).toBe(403);
    expect((await ask("ada", "POST", "/connectors/rights/tasks/0/restart")).status).toBe(204);
    expect((await ask("ada", "DELETE", "/connectors/rights")).status).toBe(204);
  });

  it("says why a worker that has only hashed passwords cannot hand its leader a connector", async () => {
    const { "rest.token.file": _, ...hashed } = logins;
    const password = { "listeners.https.ssl.keystore.password": "store-pw" };
    await using worker = await start({ "group.id": "secured", ...hashed, ...https, ...password });
    await vi.waitUntil(() => worker.herder.leaderUrl !== null, 30_000);
    const connector = {
      name: "late",
      config: { "connector.class": "generator" },
      initialState: "STOPPED",
    } as const;
    await expect(worker.put(connector)).rejects.toThrow("add a writer to rest.token.file");
  });

  it("masks literal secrets, and keeps them when a masked configuration is put back", async () => {
    await follower.put({ name: "masked", config, initialState: "RUNNING" });
    const path = "/connectors/masked/config";
    await expect.poll(async () => (await ask("ada", "GET", path)).status).toBe(200);
    const shown = JSON.parse((await ask("ada", "GET", path)).text);
    expect(shown).toEqual({
      ...config,
      name: "masked",
      pin: "[hidden]",
      url: "[hidden]",
    });
    const put = await ask("ada", "PUT", path, { ...shown, user: "edited" });
    await expect.poll(() => started).toContain(`edited 1234-pin ${config.url}`);
    const validation = await ask("ada", "PUT", "/connector-plugins/vault/config/validate", {
      ...shown,
      user: "",
    });
    expect(validation.text).toContain('"error_count":0');
    const others = ["/connectors/masked", "/connectors?expand=info", "/connectors/masked/tasks"];
    await expect.poll(async () => (await ask("bob", "GET", others[2]!)).text).toContain("edited");
    const answers = await Promise.all(others.map((other) => ask("bob", "GET", other)));
    expect(JSON.stringify([put, validation, answers, logged])).not.toMatch(/1234-pin|url-secret|-pw/);

    const moved = await ask("ada", "PUT", path, { ...shown, url: "postgres://app:[hidden]@other/shop" });
    expect(moved).toMatchObject({ status: 400, text: expect.stringContaining("url contains [hidden]") });
    const copy = await ask("ada", "PUT", "/connectors/copy/config", { ...shown, name: "copy" });
    expect(copy).toMatchObject({ status: 400, text: expect.stringContaining("pin contains [hidden]") });
    await ask("ada", "DELETE", "/connectors/masked");
  });

  it("hides the secrets in a source's offsets from readers", async () => {
    const { url } = config;
    await follower.put({
      name: "feed",
      config: { "connector.class": "feed", topic: "feed", url },
      initialState: "RUNNING",
    });
    await expect.poll(async () => (await ask("ada", "GET", "/connectors/feed/offsets")).text).toContain(url);
    expect((await ask("bob", "GET", "/connectors/feed/offsets")).text).toContain('"url":"[hidden]"');
    await ask("ada", "DELETE", "/connectors/feed");
  });

  it("shows a reader no part of a free-form value, wherever a connector quotes it", async () => {
    const own = { "connector.class": "quoting", topic: "t", body: '{"code" : "some-leak"}' };
    await ask("ada", "PUT", "/connectors/quoting/config", { ...own, "errors.restart": "never" });
    const paths = ["", "/config", "/tasks", "/status", "/tasks/0/status"].map(
      (path) => `/connectors/quoting${path}`,
    );
    await expect.poll(async () => (await ask("ada", "GET", paths[3]!)).text).toContain("some-leak");
    paths.push("/connectors?expand=status&expand=info", "/ottla/logs", "/ottla/tasks");
    const answers = paths.flatMap((path) =>
      [leader, follower].map(({ url }) => ask("bob", "GET", url + path)),
    );
    const shown = JSON.stringify(await Promise.all(answers));
    expect(shown).toContain("unknown [hidden] [hidden]");
    expect(shown).not.toContain("some-leak");
    await ask("ada", "DELETE", "/connectors/quoting");
  });

  it.each([
    [{ pin: `\${env:STORE_PASSWORD}` }, "reserved for the worker itself"],
    [{ pin: `\${file:${logins["rest.password.file"]}:ada}` }, "the worker's own credentials"],
    [{ file: logins["rest.token.file"] }, "the worker's own credentials"],
    [
      { "producer.override.security.protocol": "SSL", "producer.override.ssl.keystore.location": keyStore },
      "the worker's own credentials",
    ],
  ])("keeps the worker's secrets from a connector with %j", async (more, message) => {
    const answer = await ask("ada", "PUT", "/connectors/curious/config", { ...config, ...more });
    expect(answer).toMatchObject({ status: 400, text: expect.stringContaining(message) });
  });

  it("works with the commands, whose plan still compares secrets", async () => {
    const access = ["--http-ca", files.caFile, "--http-token-file", files.write("token", `${token}\n`)];
    const connect = async (...args: string[]): Promise<string> => {
      const { out, err } = await runMain(["connect", ...args, "--url", follower.url]);
      return (out + err).trim();
    };
    const fileWith = (pin: string) =>
      files.write("a.json", JSON.stringify({ ...config, user: "u", name: "a", pin }));
    expect(await connect("apply", fileWith("first-pin"), ...access)).toBe(
      `a  created\nConnect worker: ${follower.url}`,
    );
    await expect.poll(() => connect("status", "a", ...access)).toMatch(/task 0 +RUNNING/);
    expect(await connect("plan", fileWith("first-pin"), ...access)).toBe("a  up to date");
    expect(await connect("plan", fileWith("second-pin"), ...access)).toBe(
      "a  changes\n  pin: [hidden] → [hidden]",
    );

    const bob = [
      ...access.slice(0, 2),
      "--http-user",
      "bob",
      "--http-password-file",
      files.write("bob", "bob-pw"),
    ];
    expect(await connect("list", ...bob)).toContain("RUNNING");
    expect(await connect("plan", fileWith("first-pin"), ...bob)).toContain("The user bob may only read.");
    expect(await connect("list", ...access.slice(0, 2))).toContain(
      "requires a login; log in with --http-user",
    );
    expect(await connect("list", ...access.slice(2))).toContain("name its CA with --http-ca");
    const plain = await runMain(["connect", "list", "--url", follower.url.replace("https", "http")]);
    expect(plain.err).toContain("requires TLS; use https://");
  });
});

describe("a single worker", { timeout: 60_000 }, () => {
  it("without logins returns secrets as they were written, unless it is told to mask them", async () => {
    for (const [settings, pin] of [
      [{}, "1234-pin"],
      [{ "rest.mask.secrets": true }, "[hidden]"],
    ] as const) {
      await using worker = await TestWorker.start(cluster, { vault }, settings);
      await worker.put("vault", config);
      expect(await worker.request("GET", "/connectors/vault/config")).toMatchObject({ pin });
    }
  });

  it("masks the task configurations of a connector that it lacks", async () => {
    const topics = ["config", "offset", "status"].map((kind) => [`${kind}.storage.topic`, `lacking-${kind}`]);
    const settings = {
      "group.id": "lacking",
      listeners: "http://127.0.0.1:0",
      ...Object.fromEntries(topics),
    };
    const tasksAt = async ({ url }: ConnectWorker) => (await fetch(`${url}/connectors/a/tasks`)).text();
    {
      await using first = await start(settings);
      await first.put({ name: "a", config, initialState: "RUNNING" });
      await expect.poll(() => tasksAt(first)).toContain('"pin"');
    }
    await using second = await start({ ...settings, "rest.mask.secrets": "true" }, {});
    expect(await tasksAt(second)).toContain('"pin":"[hidden]"');
  });

  it("beyond loopback without logins warns, and refuses to start if it is otherwise secured", async () => {
    await (await start({ listeners: "http://0.0.0.0:0" })).close();
    expect(logged.join("\n")).toContain("warn The REST API has no logins");
    const exposed = { ...https, listeners: "https://0.0.0.0:0" };
    await expect(start(exposed)).rejects.toThrow(
      "Set rest.password.file or rest.token.file, or else rest.allow",
    );
    await (await start({ ...exposed, "rest.allow.anonymous": "true" })).close();
    await (await start({ ...exposed, ...logins })).close();
  });

  it("does not start with a password file that is missing", async () => {
    const settings = { listeners: "http://127.0.0.1:0", "rest.password.file": `${files.folder}/missing` };
    await expect(start(settings)).rejects.toThrow(/^rest.password.file: .* cannot be used: ENOENT/);
  });
});
