// test: the console's security rules, checked on every route that its API has.
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { globSync, readFileSync } from "node:fs";
import type { Socket } from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import { openAccess } from "../../base/real/http-client.ts";
import * as client from "../../client/index.ts";
import { allow, parseResource } from "../../proto/security/acl-text.ts";
import * as streams from "../../streams/index.ts";
import { Cluster } from "../../testing/index.ts";
import { securityHeaders, tokenHeader } from "../../tools/console/server/guard.ts";
import { temporaryFolder } from "../process/running-cluster.ts";
import { root } from "../support/tidy/source-tree.ts";
import { type TestConsole, testConsole, testToken } from "./api-client.ts";
import {
  allRoutes,
  mentions,
  type Route,
  readEverything,
  recorder,
  send,
  shownAndHidden,
} from "./security-fixture.ts";
import { wordCount } from "./streams-fixture.ts";
import { smallInternalTopics } from "./transactions-setup.ts";

let cluster: Cluster;
let served: TestConsole;
let routes: Route[];
let posts: Route[];

const at = ({ url }: TestConsole) => ({ url, token: testToken });
const get = (path: string): Route => ({ method: "GET", path });
const post = (path: string): Route => ({ method: "POST", path });

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1, secure: true, settings: smallInternalTopics });
  await shownAndHidden(cluster.admin());
  served = await testConsole({ connection: cluster.connection, allowedHosts: ["console.example"] });
  routes = await allRoutes(served.options);
  posts = routes.filter(({ method }) => method === "POST");
}, 60_000);

afterAll(async () => {
  await served[Symbol.asyncDispose]();
  await cluster.stop();
});

/** Each route gives this refusal, with the security headers, and without CORS headers or cookies. */
async function expectRefused(
  tried: readonly Route[],
  headers: Parameters<typeof send>[2],
  [status, reason]: [number, string],
  target = served,
): Promise<void> {
  expect(tried.length).toBeGreaterThan(10);
  for (const route of tried) {
    const response = await send(at(target), route, headers);
    const body = expect.stringContaining(reason);
    expect(response, route.path).toMatchObject({ status, body, headers: securityHeaders });
    expect(Object.keys(response.headers).join(), route.path).not.toMatch(/access-control|cookie/);
  }
}

describe("who may use it", { timeout: 60_000 }, () => {
  it("has only GET and POST routes with fixed paths", () => {
    expect(
      routes.filter(({ method, path }) => !/^(GET|POST) \/api(\/[a-z-]+)+$/.test(`${method} ${path}`)),
    ).toEqual([]);
  });

  it.each([undefined, `${testToken}x`])("refuses the token %s on every route", async (token) => {
    const elsewhere = { cookie: `token=${testToken}`, authorization: `Bearer ${testToken}` };
    await expectRefused(routes, { [tokenHeader]: token, ...elsewhere }, [401, "token"]);
  });

  it("does not check a flood of guesses, and keeps serving a visitor who has the token", async () => {
    await using own = await testConsole({ connection: cluster.connection });
    const route = routes.find(({ method, path }) => method === "GET" && path === "/api/session")!;
    const statusWith = async (token: string) => (await send(at(own), route, { [tokenHeader]: token })).status;
    expect(await statusWith(testToken)).toBe(200);
    const guesses = Array.from({ length: 100 }, (_, index) => statusWith(`guess ${index}`));
    const busy = guesses.map(async (status) => expect(await status).toBe(429));
    await Promise.any(busy);
    expect(await statusWith(testToken)).toBe(200);
  });

  it("refuses every change with --read-only, however its path is spelled", async () => {
    await using reader = await testConsole({ connection: cluster.connection, isReadOnly: true });
    const changes = posts.filter(({ path }) => !path.startsWith("/api/read/"));
    for (const prefix of ["/api/", "/api/read/../"]) {
      const spelled = changes.map(({ path }) => post(path.replace("/api/", prefix)));
      await expectRefused(spelled, {}, [403, "--read-only"], reader);
    }
  });

  it("changes nothing on the routes that --read-only allows", async () => {
    const admin = cluster.admin();
    const state = () =>
      Promise.all([
        admin.listTopics(),
        admin.listGroups(),
        admin.listGroupOffsets("shown"),
        admin.describeAcls(),
      ]);
    const before = await state();
    for (const name of ["shown", "absent"]) await readEverything(at(served), routes, name);
    expect(await state()).toEqual(before);
  });

  it("never returns its own password", async () => {
    const found = await readEverything(at(served), routes, "shown");
    expect(mentions(found, "hidden")).not.toEqual([]);
    expect(mentions(found, cluster.connection.sasl!.password)).toEqual([]);
  });

  it.each([
    ["one topic and group", []],
    ["the cluster too", ["cluster", "transactional-id:*"]],
  ])("shows a login that may describe %s no other name", async (_, resources) => {
    const name = `reader-${resources.length}`;
    const acls = resources.flatMap((one) =>
      allow(`User:${name}`, ["DESCRIBE", "DESCRIBE_CONFIGS"], parseResource(one)),
    );
    await cluster.admin().createAcls(acls);
    const connection = await cluster.addUser(name, { roles: ["consumer:shown,group=shown"] });
    const open = cluster.producer({ transactionalId: name }).beginTransaction();
    for (const topic of ["shown", "hidden"]) await open.send({ topic, value: "open" });
    await using restricted = await testConsole({ connection });
    const found = await readEverything(at(restricted), routes, "shown");
    await open.abort();
    expect(found.get("/api/topics/list")).toContain("shown");
    // Brokers list all groups for a login that may describe the cluster.
    if (resources.includes("cluster")) found.delete("/api/groups/list");
    expect(mentions(found, "hidden")).toEqual([]);
    const draft = { subject: "shown-value", type: "AVRO", text: '"int"', references: [], after: null };
    const registered = await send(at(restricted), post("/api/schemas/register"), {}, draft);
    expect(registered.body).toContain('"denied"');
    const plan = await send(at(restricted), post("/api/read/brokers/plan"), {}, { drain: [1] });
    expect(plan.body).toMatch(resources.includes("cluster") ? /The plan leaves out/ : /"denied"/);
    expect(plan.body).not.toContain("hidden");
    const search = await send(at(restricted), post("/api/read/records/search"), {}, { topic: "hidden" });
    expect(search.body).toContain('"denied"');
  });

  it("changes only the subjects and topics that its login may, and is audited as that login", async () => {
    const admin = cluster.admin();
    await admin.createAcls(allow("User:owner", ["DELETE", "ALTER_CONFIGS"], parseResource("topic:mine")));
    const connection = await cluster.addUser("owner", { roles: ["consumer:theirs,group=theirs"] });
    await using own = await testConsole({ connection });
    const topics: { name: string; topicId: string }[] = [];
    for (const [name, status] of [
      ["theirs", 403],
      ["mine", 200],
    ] as const) {
      topics.push({ name, topicId: (await cluster.createTopic(name, { partitions: 1 })).topicId });
      const subject = `${name}-value`;
      const draft = { subject, type: "AVRO" as const, text: '"int"', references: [], after: null };
      const { id } = await (await served.api.schemas.register.$post({ json: draft })).json();
      await served.api.schemas.compatibility.$post({ json: { subject, level: "FULL" } });
      const { config, compatibility, delete: remove } = own.api.schemas;
      expect((await config.$get({ query: { name: subject } })).status).toBe(200);
      for (const level of ["NONE", null])
        expect((await compatibility.$post({ json: { subject, level } })).status).toBe(status);
      const newest = { version: 1, id };
      for (const permanent of [false, true])
        expect((await remove.$post({ json: { subject, permanent, newest } })).status).toBe(status);
    }
    const { failures } = await (await own.api.topics["delete-several"].$post({ json: { topics } })).json();
    expect(failures).toMatchObject([{ name: "theirs", kind: "denied" }]);
    const audited = () =>
      cluster.log.flatMap(({ fields }) => (fields.principal === "User:owner" && fields.what) || []);
    await expect
      .poll(audited)
      .toEqual([
        "PUT /config/mine-value",
        "DELETE /config/mine-value",
        "DELETE /subjects/mine-value",
        "DELETE /subjects/mine-value?permanent=true",
        expect.stringContaining("mine"),
      ]);
  });
});

describe("requests from other sites", { timeout: 60_000 }, () => {
  it("refuses a rebound host name on every route and page, although Origin agrees", async () => {
    const headers = { host: "page.example", origin: "http://page.example" };
    await expectRefused([...routes, get("/")], headers, [403, "--allow-host"]);
    for (const host of ["localhost:1", "[::1]", "console.example"])
      expect((await send(at(served), get("/api/session"), { host })).status).toBe(200);
  });

  it.each(["http://page.example", "null", "http://127.0.0.1:1"])(
    "refuses every POST from %s",
    async (origin) => {
      await expectRefused(posts, { origin }, [403, "may not make changes"]);
    },
  );

  it.each([undefined, "text/plain", "text/plain; application/json", "multipart/form-data"])(
    "refuses every POST of type %s",
    (type) => expectRefused(posts, { "content-type": type }, [400, "application/json"]),
  );

  it("grants no preflight, and sends the security headers but no CORS headers or cookies", async () => {
    const headers = { origin: "http://page.example", "access-control-request-method": "POST" };
    await expectRefused(
      routes.map(({ path }) => ({ method: "OPTIONS", path })),
      headers,
      [403, "origin"],
    );
    const others = ["/", "/healthz", "/../package.json", "/api/none"].map(get);
    for (const route of [...routes.filter(({ method }) => method === "GET"), ...others]) {
      const response = await send(at(served), route, headers);
      expect(response.headers, route.path).toMatchObject(securityHeaders);
      expect(Object.keys(response.headers).join(), route.path).not.toMatch(/access-control|cookie/);
    }
  });
});

describe("code and markup", { timeout: 60_000 }, () => {
  it("has no source that evaluates text or parses it as markup", () => {
    const code = /\beval(\s*\(|:)|\bFunction\s*\(|["'](node:)?(vm|child_process)["']/;
    const markup = /(inner|outer|Adjacent)HTML|document\.write|srcDoc|DOMParser|ContextualFragment/;
    const forbidden = new RegExp(`${code.source}|${markup.source}`, "i");
    const files = globSync("tools/console/{server,pages,commands}/**/*.{ts,tsx,html}", { cwd: root }).filter(
      (file) => !file.endsWith(".test.ts"),
    );
    expect(files.length).toBeGreaterThan(50);
    expect(files.filter((file) => forbidden.test(readFileSync(join(root, file), "utf8")))).toEqual([]);
  });

  it("treats code in a filter as text", async () => {
    const code = "globalThis.ranInConsole = true";
    const json = '{"a":1}';
    await cluster.createTopic("code", { partitions: 1 });
    for (const value of [code, json]) await cluster.producer().send({ topic: "code", value });
    const search = async (condition: object): Promise<string> =>
      (
        await send(
          at(served),
          post("/api/read/records/search"),
          {},
          { topic: "code", conditions: [condition] },
        )
      ).body;
    for (const operator of ["contains", "equals", "matches"])
      expect(await search({ field: "value", operator, text: code })).toContain(btoa(code));
    for (const name of [code, `a[?(${code})]`, "constructor", "__proto__"])
      expect(await search({ field: "json", name, operator: "exists" })).not.toContain(btoa(json));
    expect(await search({ field: "json", name: "a", operator: "exists" })).toContain(btoa(json));
    expect(globalThis).not.toHaveProperty("ranInConsole");
  });

  it("sends a download as an attachment", async () => {
    await cluster.createTopic("page", { partitions: 1 });
    await cluster.producer().send({ topic: "page", value: "<html><script>1</script>" });
    const { topicId } = (await cluster.admin().describeTopics(["page"]))[0]!;
    const json = { topic: "page", topicId, places: [{ partition: 0, offset: 0 }] };
    expect((await send(at(served), post("/api/read/records/download"), {}, json)).headers).toMatchObject({
      "content-type": "application/octet-stream",
      "content-disposition": expect.stringMatching(/^attachment/),
    });
  });
});

describe("addresses that it calls", { timeout: 90_000 }, () => {
  it("follows no redirect from a worker or an HTTP listener", async () => {
    await using elsewhere = await recorder();
    const redirecting = () =>
      recorder(({ url }, response) =>
        response.writeHead(307, { location: `http://${elsewhere.address}${url}` }).end(),
      );
    await using worker = await redirecting();
    await using listener = await redirecting();
    const connect = { url: `http://${worker.address}`, access: openAccess, mayEdit: true };
    await using own = await testConsole({
      connection: cluster.connection,
      http: [listener.address],
      connect,
    });
    await readEverything(at(own), routes, "shown");
    await send(at(own), post("/api/connect/control"), {}, { name: "shown", control: "pause" });
    expect(worker.calls.length).toBeGreaterThan(0);
    expect(listener.calls.length).toBeGreaterThan(0);
    expect(elsewhere.calls).toEqual([]);
  });

  it("lets no name choose the path on the worker", async () => {
    await using worker = await recorder();
    const connect = { url: `http://${worker.address}/base`, access: openAccess, mayEdit: true };
    await using own = await testConsole({ connection: cluster.connection, connect });
    for (const name of ["..", "../../admin", "%2e%2e", "a?b#c", "\\..\\admin"])
      await send(at(own), post("/api/connect/control"), {}, { name, control: "pause" });
    const paths = worker.calls.map(({ url }) => url);
    expect(paths).toContain("/base/connectors/a%3Fb%23c/pause");
    expect(paths.filter((path) => !/^\/base\/connectors\/[^/?]+(\/[a-z]+)?$/.test(path))).toEqual([]);
  });

  it("never calls the query address of a Streams instance", async () => {
    using folder = temporaryFolder("ottla-console-security-");
    for (const name of ["lines", "totals"]) await cluster.createTopic(name, { partitions: 1 });
    const port = await freeFirstPort("127.0.0.1", 1);
    const queryAddress = `127.0.0.1:${port}`;
    const options = { ...cluster.connection, stateFolder: folder.path, queryAddress };
    await using _running = await wordCount({ ...client, ...streams }).start(options);
    const accepted: unknown[] = [];
    const onSocket = (message: unknown): void =>
      void accepted.push((message as { socket: Socket }).socket.localPort);
    subscribe("net.server.socket", onSocket);
    try {
      const view = async () => (await send(at(served), get("/api/streams/application?name=words"))).body;
      await expect.poll(view, { timeout: 45_000 }).toContain("counts");
      await readEverything(at(served), routes, "words");
      expect(accepted).not.toContain(port);
      // The test would have seen a call.
      await send({ url: `http://${queryAddress}`, token: "" }, get("/"));
      expect(accepted).toContain(port);
    } finally {
      unsubscribe("net.server.socket", onSocket);
    }
  });

  it("sends no connector's settings to the worker without --edit-connectors", async () => {
    await using worker = await recorder();
    const connect = { url: `http://${worker.address}`, access: openAccess, mayEdit: false };
    await using own = await testConsole({ connection: cluster.connection, connect });
    const changes = [{ name: "connector.class", value: "file-source" }];
    for (const route of posts.filter(({ path }) => path.includes("/connect/")))
      for (const isNew of [true, false]) {
        const { status } = await send(at(own), route, {}, { name: "files", isNew, changes });
        expect(status, route.path).toBe(/control|manage/.test(route.path) ? 400 : 403);
      }
    expect(worker.calls).toEqual([]);
  });
});
