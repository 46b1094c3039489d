// test: commands on a secure cluster, with flags, variables and a properties file.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, expect, it, vi } from "vitest";
import { apis } from "../../../proto/kafka/apis.ts";
import { encodeRequest } from "../../../proto/kafka/frames.ts";
import { runMain } from "../../../test/support/commands/run-main.ts";
import { suiteFolder } from "../../../test/support/folders.ts";
import { Cluster } from "../../../testing/index.ts";
import { RawConnection } from "../../bench/load/raw-connection.ts";
import { requestOnce } from "../../operations/canary/wire.ts";
import { connectionArguments, connectionOf } from "./connection.ts";

const folder = suiteFolder();
let cluster: Cluster;
let password: string;
let tls: string[];
let config: string;

function write(name: string, content: string): string {
  writeFileSync(join(folder, name), content);
  return join(folder, name);
}

beforeAll(async () => {
  const settings = { "connection.failed.authentication.delay.ms": 0 };
  cluster = await Cluster.start({ secure: true, brokers: 1, settings });
  ({ password } = cluster.connection.sasl as { password: string });
  const { ca } = cluster.connection.ssl as { ca: string };
  tls = ["--bootstrap", cluster.bootstrap, "--tls-ca", write("ca.pem", ca)];
  const lines = [
    `bootstrap.servers=${cluster.bootstrap}`,
    "security.protocol=SASL_SSL",
    "ssl.truststore.location=ca.pem",
    "sasl.mechanism=SCRAM-SHA-256",
    `sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \\`,
    `  username="admin" password="${password}";`,
  ];
  config = write("client.properties", lines.join("\n"));
}, 60_000);

afterEach(() => void vi.unstubAllEnvs());

afterAll(() => cluster.stop());

it("a properties file gives the servers, the certificates and the login; flags override it", async () => {
  expect(await runMain(["whoami", "--command-config", config])).toMatchObject({
    code: 0,
    out: `User:admin\nconnected to ${cluster.bootstrap} with SASL_SSL (SCRAM-SHA-256)\n`,
  });
  vi.stubEnv("OTTLA_COMMAND_CONFIG", config);
  const { out } = await runMain(["whoami", "--json", "--sasl-mechanism", "PLAIN"]);
  expect(JSON.parse(out)).toMatchObject({ principal: "User:admin", isConfirmed: true, mechanism: "PLAIN" });
  expect((await runMain(["whoami", "--user", "bob"])).err).toContain("--user needs a password");
});

it("commands take the password from a file or a variable", async () => {
  const flags = [...tls, "--user", "admin", "--password-file", write("password", `${password}\n`)];
  expect((await runMain(["topic", "create", "orders", ...flags])).code).toBe(0);
  vi.stubEnv("OTTLA_USER", "admin").stubEnv("OTTLA_PASSWORD", password);
  expect((await runMain(["produce", "orders", ...tls], { input: [Buffer.from("one\n")] })).code).toBe(0);
  expect((await runMain(["consume", "orders", "--from-beginning", "--to-end", ...tls])).out).toContain("one");
  expect((await runMain(["cluster", "status", ...tls])).out).toContain(cluster.clusterId);
}, 30_000);

it.each([["topic", "list"], ["cluster", "status"], ["consume", "orders"], ["group", "list"], ["watch"]])(
  "%s says what is wrong with the login or with TLS",
  async (...command) => {
    const failure = async (...flags: string[]): Promise<string> => {
      const { code, err } = await runMain([...command, ...flags]);
      expect(code).toBe(1);
      return err;
    };
    expect(await failure("--bootstrap", cluster.bootstrap)).toMatch(/this port requires TLS.*--tls/);
    expect(await failure(...tls)).toMatch(/requires a login with .*SCRAM.*--user/);
    vi.stubEnv("OTTLA_PASSWORD", "n0t-it");
    const refused = await failure(...tls, "--user", "admin");
    expect(refused).toContain("check the user name and the password");
    expect(refused).not.toContain("n0t-it");
  },
  30_000,
);

it("wrong flags and files are usage errors that show no secret", async () => {
  const jaas = 'security.protocol=SASL_SSL\nsasl.jaas.config=x.PlainLoginModule required password="s3cret"';
  const cases: [string[], string][] = [
    [["--password=s3cret's3cret"], "unknown option '--password'"],
    [["--command-config", write("client.json", '{\n"password": "s3cret"\n}')], "not a properties file"],
    [["--command-config", write("secret", "s3cret\n")], "not a properties file"],
    [["--command-config", join(folder, "ca.pem")], "not a properties file"],
    [["--tls-cert", "a"], "--tls-cert and --tls-key belong together"],
    [["--user", "a", "--password-file", "s3cret"], "--password-file: cannot read the file (ENOENT)"],
    [["--password-file", config], "--password-file needs --user"],
    [["--user", "a", "--sasl-mechanism", "gssapi"], "--sasl-mechanism should be one of"],
    [["--user", "a", "--token-file", config], "cannot be combined"],
    [["--command-config", join(folder, "none")], "--command-config: cannot read"],
    [
      ["--command-config", write("bad.properties", jaas)],
      "bad.properties: sasl.jaas.config: invalid JAAS text",
    ],
  ];
  for (const [flags, message] of cases) {
    const { code, err } = await runMain(["topic", "list", "--bootstrap", cluster.bootstrap, ...flags]);
    expect({ code, err }).toEqual({ code: 2, err: expect.stringContaining(message) });
    expect(err).not.toContain("s3cret");
  }
});

it("OTTLA_TLS=false does not turn TLS on, and a suggested command keeps the flags", async () => {
  vi.stubEnv("OTTLA_TLS", "false");
  expect((await runMain(["whoami", "--bootstrap", cluster.bootstrap])).err).toContain(
    "this port requires TLS",
  );
  expect(connectionArguments({ bootstrap: "a:1", tls: true, user: "bob" }).join(" ")).toBe(
    "--bootstrap a:1 --tls --user bob",
  );
});

it("the load generator's raw connections use TLS and log in", async () => {
  const { bootstrap: address, clusterId } = cluster;
  const connection = connectionOf({ bootstrap: address, commandConfig: config });
  expect(await requestOnce(connection, address, apis.DescribeCluster, 0, {})).toMatchObject({ clusterId });
  const head = Promise.withResolvers<number>();
  const onFrame = (bytes: Uint8Array): void => head.resolve(Buffer.from(bytes).readInt32BE());
  const raw = await RawConnection.open({ connection, address, headBytes: 4, onFrame, onEnd: head.reject });
  raw.send(
    encodeRequest({ api: apis.DescribeCluster, version: 0, correlationId: 77, clientId: "", body: {} }),
  );
  expect(await head.promise).toBe(77);
  raw.close();
  const untrusting = requestOnce({ ...connection, ssl: true }, address, apis.DescribeCluster, 0, {});
  await expect(untrusting).rejects.toThrow("not trusted");
});
