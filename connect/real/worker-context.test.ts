// test: a connector's configuration reaches neither the worker's credentials nor files outside files.allowed.
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, it, vi } from "vitest";
import type { ConnectionConfig } from "../../client/core.ts";
import { skipWhen } from "../../test/parts/missing.ts";
import { suiteFolder } from "../../test/support/folders.ts";
import { resolveConnector } from "../config/resolve-connector.ts";
import type { Config } from "../options.ts";
import { resolveWorkerConfig } from "./config-providers.ts";
import { loadWorkerContext } from "./worker-context.ts";

const folder = suiteFolder();
const allowed = join(folder, "allowed");
const secret = join(folder, "secret");
const other = join(folder, "other");
mkdirSync(allowed);
for (const file of [secret, other]) writeFileSync(file, "password=hunter2");
// The operating system takes `link/..` to be `folder`, and `path.resolve` takes it to be `allowed`.
mkdirSync(join(folder, "target"));
symlinkSync(join(folder, "target"), join(allowed, "link"));
const secretBehindLink = `${allowed}/link/../secret`;
const ownCredentials = "holds the worker's own credentials";

afterEach(() => void vi.unstubAllEnvs());

async function problemsOf(worker: Config, connector: Config, connection?: ConnectionConfig): Promise<string> {
  const context = await loadWorkerContext(resolveWorkerConfig(worker), connection);
  const file = join(allowed, "in");
  const config = { name: "c", "connector.class": "file-source", topic: "t", file, ...connector };
  return [...resolveConnector(context, config).problems.values()].join("\n");
}

const tokenLogin = (prefix: string, url: string): Config => ({
  [`${prefix}security.protocol`]: "SASL_PLAINTEXT",
  [`${prefix}sasl.mechanism`]: "OAUTHBEARER",
  [`${prefix}sasl.oauthbearer.token.endpoint.url`]: url,
});

const passwordLogin = (password: string): Config => ({
  "security.protocol": "SASL_PLAINTEXT",
  "sasl.mechanism": "PLAIN",
  "sasl.username": "worker",
  "sasl.password": password,
});

it.each(["producer", "consumer", "admin"])("checks the token file of the %s", async (kind) => {
  const withUrl = (url: string) =>
    problemsOf({ "files.allowed": allowed }, tokenLogin(`${kind}.override.`, url));
  for (const scheme of ["file:", "file://", " file:"])
    expect(await withUrl(scheme + secret)).toContain("leads outside the folders");
  expect(await withUrl(`file:${allowed}/token`)).toBe("");
});

it("keeps the worker's token file from connectors", async () => {
  const worker = tokenLogin("", `file://${secret}`);
  expect(await problemsOf(worker, { file: secret })).toContain(ownCredentials);
  expect(await problemsOf(worker, tokenLogin("producer.override.", `file:${secret}`))).toContain(
    ownCredentials,
  );
  const sasl = { mechanism: "oauthbearer", tokenFile: secret } as const;
  expect(await problemsOf({}, { file: secret }, { bootstrap: "localhost", sasl })).toContain(ownCredentials);
});

it.each([` ${secret}`, `${secret} `])("checks a key store's path without its spaces: %#", async (path) => {
  const worker = { "security.protocol": "SSL", "ssl.keystore.location": secret };
  const connector = {
    "producer.override.bootstrap.servers": "localhost:1",
    "producer.override.ssl.keystore.location": path,
  };
  expect(await problemsOf(worker, connector)).toContain(ownCredentials);
});

it.each([`\${file:${secret}:password}`, `\${directory:${folder}:secret}`])(
  "keeps the file with the worker's password from connectors: %#",
  async (variable) => {
    const worker = passwordLogin(variable);
    expect(await problemsOf(worker, { topic: `\${file:${secret}:password}` })).toContain(ownCredentials);
    expect(await problemsOf(worker, { topic: `\${directory:${folder}:secret}` })).toContain(ownCredentials);
    expect(await problemsOf(worker, { file: secret })).toContain(ownCredentials);
    expect(await problemsOf(worker, { topic: `\${file:${other}:password}` })).toBe("");
  },
);

it("finds an environment variable only by its exact name", async () => {
  vi.stubEnv("WORKER_PASSWORD", "hunter2");
  const worker = passwordLogin(`\${env:WORKER_PASSWORD}`);
  expect(await problemsOf(worker, { topic: `\${env:WORKER_PASSWORD\0}` })).toContain("has no value");
});

it.each([
  [secret, secretBehindLink],
  [secretBehindLink, secret],
  [secret, `${allowed}/link/../../secret`],
  [folder, secretBehindLink],
  // The operating system refuses these, but SQLite resolves paths itself and opens them.
  [secret, `${secretBehindLink}/.`],
  [secret, `${folder}${"/allowed/link/..".repeat(50)}/secret`],
])("denies a file however the worker or the connector spells its path: %#", async (denied, path) => {
  const worker = { "files.denied": denied };
  expect(await problemsOf(worker, { topic: `\${file:${path}:password}` })).toContain(ownCredentials);
  expect(await problemsOf(worker, { file: path })).toContain(ownCredentials);
});

it("denies a path that is too long to examine", async () => {
  const file = `${folder}${"/missing/..".repeat(20_000)}/allowed/link/../secret`;
  expect(await problemsOf({ "files.denied": secret }, { file })).toMatch(/^file: /);
});

const withProc = skipWhen(process.platform === "linux" ? null : "Linux");

it("denies the files that list the worker's environment and arguments", withProc, async () => {
  for (const id of ["self", "thread-self", process.pid])
    for (const name of ["environ", "cmdline"])
      expect(await problemsOf({}, { file: `/proc/${id}/${name}` })).toContain(ownCredentials);
  expect(await problemsOf({}, { file: "/proc/self/status" })).toBe("");
});

it.each(["rest.readers", "rest.write.users", "REST_WRITERS", "files.deny", "env.deny"])(
  "does not start with logins and the unknown restriction %s",
  async (key) => {
    await expect(loadWorkerContext({ "rest.password.file": secret, [key]: "bob" })).rejects.toThrow(key);
    await expect(loadWorkerContext({ [key]: "bob" })).resolves.toBeDefined();
  },
);

it("with logins, allows only the files, variables and streams that are listed", async () => {
  vi.stubEnv("DB_TOPIC", "t");
  const logins = { "rest.token.file": secret };
  const files = { "files.allowed": allowed };
  const provider = (name: string, value: string): Config => ({ [`config.providers.${name}`]: value });
  const jdbc = { "connector.class": "jdbc-sink", topics: "t", "connection.url": `jdbc:sqlite:${allowed}/db` };
  const cases: [connector: Config, message: string, remedy: Config][] = [
    [{}, "files.allowed (none); add its folder", files],
    [jdbc, "files.allowed (none)", files],
    [{ file: "" }, "add /dev/stdin", { "files.allowed": "/dev/stdin" }],
    [
      { "connector.class": "file-sink", topics: "t", file: "" },
      "add /dev/stdout",
      { "files.allowed": "/dev/stdout" },
    ],
    [
      { topic: `\${env:DB_TOPIC}` },
      "env.param.allowlist.pattern",
      provider("env.param.allowlist.pattern", "DB_.*"),
    ],
    [
      { topic: `\${file:${other}:password}` },
      "file.param.allowed.paths",
      provider("file.param.allowed.paths", other),
    ],
  ];
  for (const [connector, message, remedy] of cases) {
    expect(await problemsOf({}, connector)).toBe("");
    expect(await problemsOf(logins, connector)).toContain(message);
    expect(await problemsOf({ ...logins, ...files, ...remedy }, connector)).toBe("");
  }
});
