// test: `ottla console` as a process: its flags, HTTPS, and which login goes where.
import { join, relative } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import { fetchWith } from "../../base/real/http-client.ts";
import { basicAuthorization } from "../../base/text.ts";
import { Admin } from "../../client/index.ts";
import { roleAcls } from "../../proto/security/roles.ts";
import { readCluster } from "../../tools/cli/launch/cluster-folder.ts";
import { httpAccessOf } from "../../tools/cli/options/http-access.ts";
import { readCommandConfig } from "../../tools/cli/options/security-flags.ts";
import { tokenHeader } from "../../tools/console/server/guard.ts";
import { ottla, runCommand } from "../process/command.ts";
import { temporaryFolder } from "../process/running-cluster.ts";
import { PemFiles } from "../security/pem-files.ts";
import { runMain } from "../support/commands/run-main.ts";
import { unusedServer } from "../support/commands/unused-server.ts";
import { testConsole } from "./api-client.ts";
import { pollOptions } from "./dev-console.ts";
import { allRoutes, mentions, readEverything, recorder, send, shownAndHidden } from "./security-fixture.ts";

let files: PemFiles;

beforeAll(async () => {
  files = await PemFiles.create();
});

afterAll(() => files[Symbol.dispose]());

async function started(args: readonly string[], ready: RegExp) {
  const command = runCommand(args);
  try {
    await expect.poll(() => command.output(), pollOptions).toMatch(ready);
  } catch (error) {
    await command.stop();
    throw error;
  }
  return command;
}

const listen = ["console", "--listen", "127.0.0.1:0"];

async function startedConsole(...flags: string[]) {
  const link = /console (\S+)\/#token=(\S+)\n/;
  const command = await started([...listen, ...flags], link);
  const [, url, token] = link.exec(command.output())!;
  const target = { url: url!, token: token! };
  const get = async (path: string) => (await send(target, { method: "GET", path: `/api/${path}` })).body;
  return { ...command, ...target, get };
}

it.each([
  [["--edit-connectors"], "--edit-connectors requires --connect"],
  [["--connect-user", "a"], "--connect-user requires --connect"],
  [["--connect", "URL", "--edit-connectors", "--read-only"], "cannot be combined"],
  [["--connect", "URL", "--http-user", "a"], "a worker's flags start with --connect-"],
  [["--connect", "URL", "--connect-user", "a"], "--connect-password-file or OTTLA_CONNECT_PASSWORD"],
  [["--connect", "URL/?key=top-secret"], "--connect should be a URL without a query"],
  [["--connect", "http://a:top-secret@ADDRESS"], "--connect should look like"],
  [["--listen-cert", "none.pem"], "--listen-cert requires --listen-key"],
  [["--listen-cert", "none.pem", "--listen-key", "none.pem"], "none.pem"],
  [["--user", "a", "--password-file", "top-secret"], "--password-file: cannot read the file"],
])("refuses %j", async (flags, message) => {
  await using server = await unusedServer();
  const address = process.env.KAFKA_BOOTSTRAP!;
  const given = flags.map((flag) => flag.replace("URL", "http://ADDRESS").replace("ADDRESS", address));
  const { code, err } = await runMain([...listen, ...given]);
  expect([code, err, server.connections()]).toEqual([2, expect.stringContaining(message), 0]);
  expect(err).not.toContain("top-secret");
});

describe("as a process", { timeout: 240_000 }, () => {
  it("serves HTTPS although the cluster is down", async () => {
    await using _server = await unusedServer();
    const { certFile, keyFile } = await files.issue("console");
    await using own = await startedConsole("--listen-cert", certFile, "--listen-key", keyFile);
    expect(own.url).toMatch(/^https:/);
    const request = { headers: { [tokenHeader]: own.token }, signal: AbortSignal.timeout(60_000) };
    const access = await httpAccessOf({ httpCa: files.caFile });
    expect((await fetchWith(access, new URL(`${own.url}/api/session`), request)).status).toBe(200);
    const plain = { url: own.url.replace("https:", "http:"), token: own.token };
    expect((await send(plain, { method: "GET", path: "/api/session" })).body).toContain("requires TLS");
    expect([await own.stop(), own.output()]).toEqual([0, expect.not.stringContaining("warning")]);
  });

  it("warns if other machines can reach it without TLS", async () => {
    await using _server = await unusedServer();
    await using own = await startedConsole("--listen", "0.0.0.0:0");
    await expect.poll(() => own.output()).toContain("warning: other machines can reach the console");
  });

  it("gives a login no more than its rights on a dev cluster, and keeps logins apart", async () => {
    using folder = temporaryFolder("ottla-console-command-");
    const data = ["--data", folder.path];
    const port = String(await freeFirstPort("127.0.0.1", 1));
    const dev = ["dev", "--no-console", "--secure", "--brokers", "1", "--port", port, ...data];
    await using _dev = await started(dev, /consume greetings/);
    const { bootstrap, commandConfig, brokers } = readCluster(folder.path);
    const connection = { ...readCommandConfig("", commandConfig!), bootstrap };
    await using admin = new Admin(connection);
    await shownAndHidden(admin);
    await admin.alterUsers([{ name: "reader", password: "top-secret-1" }]);
    await admin.createAcls(roleAcls("User:reader", "consumer:shown,group=shown"));

    const wrong = await ottla([
      ...listen,
      ...data,
      "--user",
      "reader",
      "--password-file",
      files.write("wrong", "x"),
    ]);
    expect(wrong).toMatchObject({ code: 1, out: "", err: expect.stringContaining("--user") });
    const mixed = await runMain([...listen, ...data, "--command-config", commandConfig!, "--user", "reader"]);
    expect(mixed).toMatchObject({ code: 2, err: expect.stringContaining("is the admin's login") });

    await using worker = await recorder();
    await using listener = await recorder();
    const [password, ofListeners, ofWorker] = [1, 2, 3].map((n) =>
      files.write(`login-${n}`, `top-secret-${n}`),
    );
    await using own = await startedConsole(
      ...[...data, "--user", "reader", "--password-file", relative(".", password!)],
      ...["--http", `${brokers[0]!.http},${listener.address}`, "--http-token-file", ofListeners!],
      ...["--connect", `http://${worker.address}`, "--connect-user", "ops"],
      ...["--connect-password-file", relative(".", ofWorker!)],
    );
    const session = JSON.parse(await own.get("session"));
    expect(session).toMatchObject({ isDev: false, connect: { mayEdit: false } });
    const ca = join(folder.path, "security", "ca.pem");
    expect(session.commandLine).toMatchObject({
      cluster: ["--bootstrap", bootstrap, "--tls-ca", ca, "--user", "reader", "--password-file", password],
      data: [],
      connect: ["--url", `http://${worker.address}`, "--http-user", "ops", "--http-password-file", ofWorker],
    });
    const powers = {
      "failover/processes/change": { id: 1, action: "pause" },
      "samples/start": {},
      "benchmark/start": { partitions: [1], seconds: 5, warmupSeconds: 1, recordBytes: 100, acks: "1" },
    };
    for (const [path, json] of Object.entries(powers))
      expect((await send(own, { method: "POST", path: `/api/${path}` }, {}, json)).status, path).toBeOneOf([
        403, 404, 501,
      ]);

    await using other = await testConsole({ connection });
    const routes = await allRoutes(other.options);
    // Timelines and metrics take two polls.
    await readEverything(own, routes, "shown");
    const found = await readEverything(own, routes, "shown");
    expect(found.get("/api/topics/list")).toContain("shown");
    expect([...mentions(found, "hidden"), ...mentions(found, "top-secret")]).toEqual([]);
    expect(own.output()).not.toContain("top-secret");
    const loginsAt = ({ calls }: typeof worker) => [...new Set(calls.map((call) => call.authorization))];
    expect(loginsAt(listener)).toEqual(["Bearer top-secret-2"]);
    expect(loginsAt(worker)).toEqual([basicAuthorization("ops", "top-secret-3")]);

    await using asAdmin = await startedConsole(...data);
    expect(JSON.parse(await asAdmin.get("session")).isDev).toBe(true);
  });
});
