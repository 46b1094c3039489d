// test: what counts as expiring in stores made by openssl and keytool, and how servers report it.
import { execFile, spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { rootCertificates } from "node:tls";
import { promisify } from "node:util";
import { beforeAll, describe, expect, it, vi } from "vitest";
import { expiriesOf } from "../../base/certificate-expiry.ts";
import { realClientEnv } from "../../base/real/client-env.ts";
import { freePort } from "../../base/real/free-ports.ts";
import { getFromNode, openAccess } from "../../base/real/http-client.ts";
import { loadTlsSource } from "../../base/real/tls/source.ts";
import { clientTlsOf } from "../../client/shells.ts";
import { skipWhen } from "../parts/missing.ts";
import { ottla, type RunningCommand, runCommand } from "../process/command.ts";
import { suiteFolder } from "../support/folders.ts";
import { TlsNode } from "./tls-node.ts";

const lacking = ["keytool", "openssl"].filter((tool) => spawnSync(tool, ["-help"]).error !== undefined);
const missing = lacking.length === 0 ? null : `${lacking.join(" and ")}: install a JDK and OpenSSL`;
const password = "store-secret";
const dayMs = 86_400_000;
const within = { timeout: 90_000, interval: 100 };
const folder = suiteFolder();

const at = (name: string): string => join(folder, name);
const run = (tool: string, args: string) => promisify(execFile)(tool, args.split(" "), { cwd: folder });
const keytool = (args: string) =>
  run("keytool", `-J-XX:TieredStopAtLevel=1 ${args} -storepass ${password} -noprompt`);

/** The subject is the name up to a dash. Without `key`, it gets a new one. */
async function make(name: string, days: number, { by = "", key = "" } = {}): Promise<void> {
  const newKey = `-newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -keyout ${name}.key`;
  const args = [
    `req -x509 -subj /CN=${name.split("-")[0]} -days ${days} -out ${name}.pem`,
    key ? `-key ${key}.key` : newKey,
    ...(by ? [`-CA ${by}.pem -CAkey ${by}.key`] : []),
    ...(name.startsWith("node")
      ? ["-addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1"]
      : []),
  ];
  await run("openssl", args.join(" "));
}

/** Concatenates files into a new one. */
function joined(names: string): string {
  const files = names.split(" ").map((name) => at(name.includes(".") ? name : `${name}.pem`));
  const path = at(names.replaceAll(" ", "+").concat(".all"));
  writeFileSync(path, files.map((file) => readFileSync(file, "utf8")).join(""));
  return path;
}

/** What has less than 14 days left, for a process that starts `laterDays` from now. */
function expiring(keyStore: string, trust: string, laterDays = 0): string[] {
  const material = loadTlsSource({
    keyStore: { name: "keys", path: keyStore },
    keyStorePassword: password,
    trust: [{ name: "trust", path: trust }],
    trustStorePassword: password,
  }).current();
  const nowMs = Date.now() + laterDays * dayMs;
  return expiriesOf(material, nowMs)
    .filter(({ expiresMs }) => expiresMs < nowMs + 14 * dayMs)
    .map(({ store, subject }) => `${store} ${subject}`)
    .sort();
}

async function linesOf({ ended }: RunningCommand): Promise<string[]> {
  const { out, err } = await ended;
  return `${out}${err}`.split("\n");
}

describe("expiry", { ...skipWhen(missing), timeout: 180_000 }, () => {
  beforeAll(async () => {
    await make("root", 900);
    await make("root-old", 5, { key: "root" });
    await make("root-rekeyed", 900);
    await make("middle", 900, { by: "root" });
    await make("middle-old", 5, { by: "root", key: "middle" });
    await make("node", 300, { by: "middle" });
    await make("clients", 5);
    await make("clients-rekeyed", 900);
    await make("provider", 5);
    writeFileSync(at("public.pem"), `${rootCertificates.join("\n")}\n`);
  }, 120_000);

  it.each([
    ["healthy stores", "middle", "root", 0, []],
    ["an intermediate", "middle-old", "root", 0, ["key CN=middle"]],
    ["an intermediate beside its successor", "middle-old middle", "root", 0, []],
    ["an intermediate whose successor clients do not get", "middle-old", "root middle", 0, ["key CN=middle"]],
    ["the own authority", "middle", "root-old", 0, ["trust CN=root"]],
    ["the own authority beside its successor", "middle root-old", "root-old root", 0, []],
    ["the own authority beside one with a new key", "middle", "root-old root-rekeyed", 0, ["trust CN=root"]],
    ["the own authority, long expired", "middle", "root-old clients-rekeyed", 100, ["trust CN=root"]],
    ["the clients' authority", "middle", "root clients", 0, ["trust CN=clients"]],
    ["the clients' authority beside its successor", "middle", "root clients clients-rekeyed", 0, []],
    ["the only authority, long expired", "middle", "clients", 100, ["trust CN=clients"]],
    ["expired authorities that nothing needs", "middle", "root clients provider", 6, []],
  ])("of %s", (_, chain, trust, laterDays, expected) => {
    expect(expiring(joined(`node.key node ${chain}`), joined(trust), laterDays)).toEqual(expected);
  });

  it("of an authority whose kind of key is unknown", () => {
    const [der] = loadTlsSource({ trust: [{ name: "trust", path: at("clients.pem") }] }).current().trusted!;
    const bytes = Buffer.from(der!.replaceAll(/-----.*-----/g, ""), "base64");
    // The last byte of the identifier ecPublicKey.
    bytes[bytes.indexOf("2a8648ce3d0201", 0, "hex") + 6] = 99;
    writeFileSync(at("odd.der"), bytes);
    expect(expiring(joined("node.key node middle"), at("odd.der"))).toEqual(["trust CN=clients"]);
  });

  it.each(["PKCS12", "JKS"])("in %s", async (type) => {
    const chain = `-inkey node.key -in node.pem -certfile middle-old.pem -name node`;
    await run("openssl", `pkcs12 -export ${chain} -out openssl.p12 -passout pass:${password}`);
    const from = `-srckeystore openssl.p12 -srcstorepass ${password}`;
    await keytool(`-importkeystore ${from} -destkeystore keys.${type} -deststoretype ${type}`);
    for (const name of ["root", "clients"])
      await keytool(
        `-importcert -alias ${name} -file ${name}.pem -keystore trust.${type} -storetype ${type}`,
      );
    expect(expiring(at(`keys.${type}`), at(`trust.${type}`))).toEqual(["key CN=middle", "trust CN=clients"]);
  });

  it("is announced by a node for all its ports, and by the servers that connect to it", async () => {
    vi.stubEnv("NODE_EXTRA_CA_CERTS", at("provider.pem"));
    const http = await freePort();
    const sasl = await freePort();
    const client = await freePort();
    const peer = await freePort();
    const keys = joined("node.key node middle");
    const expiringKeys = joined("node.key node middle-old");
    const trust = joined("public root clients");
    await using node = await TlsNode.launch({
      listeners: `SSL://127.0.0.1:${client},SASL_SSL://127.0.0.1:${sasl},CONTROLLER://127.0.0.1:${peer}`,
      "ssl.client.auth": "none",
      "ssl.keystore.location": joined("node.key node middle-old middle"),
      "ssl.truststore.location": joined("root-old root"),
      "listener.name.controller.ssl.truststore.location": trust,
      "listener.name.http.ssl.keystore.location": expiringKeys,
      "ottla.http.listener": `127.0.0.1:${http}`,
      "ottla.http.tls": "true",
      "sasl.enabled.mechanisms": "OAUTHBEARER",
      "sasl.oauthbearer.jwks.endpoint.url": `https://127.0.0.1:${http}/keys`,
      "sasl.oauthbearer.expected.issuer": "issuer",
      "sasl.oauthbearer.expected.audience": "kafka",
    });
    await node.logged("node started");
    const expected = [
      ["CN=clients", `listener.name.controller.ssl.truststore.location (${trust})`],
      ["CN=middle", `listener.name.http.ssl.keystore.location (${expiringKeys})`],
      ["CN=provider", `NODE_EXTRA_CA_CERTS (${at("provider.pem")})`],
    ];
    /** Public authorities are left out, because one of them may be about to expire. */
    const ours = (lines: string[]): string[] =>
      lines.filter((line) => /expires.*CN=[a-z]+"|CN=[a-z]+".*expires/.test(line));
    const expectNamed = (lines: string[]): void => {
      const found = ours(lines);
      expect(found).toHaveLength(expected.length);
      for (const parts of expected) {
        const line = found.find((one) => parts.every((part) => one.includes(part)));
        expect(line).toMatch(/\d{4}-\d\d-\d\d/);
        expect(line).toContain("renew it");
      }
    };
    const toNode = ["--bootstrap", `127.0.0.1:${client}`, "--tls-ca", joined("root clients")];
    const check = await ottla(["security", "check", "--json", ...toNode]);
    expectNamed(JSON.parse(check.out).problems);
    expect(check.out).toContain("nothing uses it, and then restart");

    const tls = clientTlsOf(realClientEnv(), { caFile: at("root.pem") });
    const metricsOf = async (port: number): Promise<string> => {
      const signal = AbortSignal.timeout(30_000);
      return (await getFromNode({ ...openAccess, tls }, `127.0.0.1:${port}`, "/metrics", signal)).text();
    };
    const alerting = (metrics: string): string[] =>
      [...metrics.matchAll(/^ottla_tls_certificate_expiry_days\{listener="(\w+)",store="(\w+)".*\} (.*)/gm)]
        .filter((match) => Number(match[3]) < 14)
        .map((match) => `${match[1]} ${match[2]}`)
        .sort();
    const metrics = await metricsOf(http);
    expect(alerting(metrics)).toEqual(["CONTROLLER trust", "HTTP key", "outgoing trust"]);
    expect(metrics.match(/^ottla_tls_certificate_info\{/gm)).toHaveLength(9);
    expect(metrics).toContain('{listener="HTTP",store="key",subject="CN=middle",origin="listener.name.http');

    const rest = await freePort();
    const worker = [
      `bootstrap.servers=127.0.0.1:${client}`,
      "security.protocol=SSL",
      "ssl.truststore.type=PEM",
      `ssl.truststore.location=${joined("root clients")}`,
      "consumer.security.protocol=SSL",
      "consumer.ssl.truststore.type=PEM",
      `consumer.ssl.truststore.location=${joined("root clients")}`,
      `listeners=https://127.0.0.1:${rest}`,
      "listeners.https.ssl.keystore.type=PEM",
      `listeners.https.ssl.keystore.location=${expiringKeys}`,
    ];
    const listen = async (): Promise<string[]> => [
      ...["--listen", `127.0.0.1:${await freePort()}`],
      ...["--listen-cert", expiringKeys, "--listen-key", keys],
    ];
    for (const args of [
      ["connect", "run", "--worker", node.file("worker.properties", worker.join("\n"))],
      ["schemas", "serve", ...toNode, ...(await listen())],
      ["console", ...toNode, ...(await listen())],
    ]) {
      await using server = runCommand(args);
      // This warning is the last.
      await expect.poll(server.output, within).toContain("CN=provider");
      if (args[0] === "connect")
        expect(alerting(await metricsOf(rest))).toEqual([
          "REST key",
          "brokers trust",
          "consumer trust",
          "outgoing trust",
        ]);
      expect(await server.stop()).toBe(0);
      const subjects = ours(await linesOf(server)).map((line) => /CN=\w+/.exec(line)![0]);
      expect(subjects).toEqual(["CN=middle", "CN=clients", "CN=provider"]);
    }
    await node.command.stop();
    expectNamed(await linesOf(node.command));
  });
});
