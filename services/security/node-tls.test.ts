// test: from the `ssl.*` settings to a listener's TLS, and what a node reports about its certificates.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, it } from "vitest";
import type { Log } from "../../base/ports/log.ts";
import type { TlsSpec } from "../../base/ports/tls.ts";
import { createAuthority, issueCertificate, type KeyPair } from "../../base/real/tls/authority.ts";
import { loadTlsSource } from "../../base/real/tls/source.ts";
import { createVirtualWorld } from "../../base/virtual/world.ts";
import { suiteFolder } from "../../test/support/folders.ts";
import { ConfigError } from "../config/setting-types.ts";
import { ConfigValues } from "../config/values.ts";
import { NodeTls } from "./node-tls.ts";

const folder = suiteFolder();
let ca: KeyPair;
let own: KeyPair;
let store: string;

function file(name: string, text: string): string {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

beforeAll(async () => {
  ca = await createAuthority({ commonName: "CA", days: 100 });
  own = await issueCertificate(ca, { commonName: "own", days: 30 });
  store = `ssl.keystore.location=${file("own.pem", own.key + own.certificate)}`;
});

function start(...overrides: string[]) {
  const world = createVirtualWorld({ seed: 1 });
  const { env } = world.addNode("node");
  const lines: string[] = [];
  const note: Log["warn"] = (fields, message) => void lines.push(`${message} ${JSON.stringify(fields)}`);
  const log: Log = { debug() {}, info: note, warn: note, error: note, child: () => log };
  let skippedMs = 0;
  const skipDay = (): Promise<unknown> => {
    skippedMs += 86_400_000;
    return world.runFor(30_000);
  };
  const clock = Object.assign(Object.create(null), {
    wallMs: () => Date.now() + world.scheduler.nowMs + skippedMs,
    monotonicMs: () => env.clock.monotonicMs() + skippedMs,
    after: env.clock.after.bind(env.clock),
  });
  const network = { ...env.network, loadTls: (spec: TlsSpec) => loadTlsSource(spec, 0) };
  const tls = new NodeTls(new ConfigValues({ overrides }), { metrics: env.metrics, clock, log, network });
  const subjectOf = (listener: string) =>
    tls.ofListener(listener).tls.source.current().details!.chain[0]!.subject;
  return { tls, world, lines, metrics: env.metrics, subjectOf, skipDay };
}

describe("a listener's settings", () => {
  it("take one file, two files, or inline text", () => {
    const two = [
      `ssl.keystore.location=${file("crt", own.certificate)}`,
      `ottla.ssl.key.location=${file("key", own.key)}`,
    ];
    const inline = [`ssl.keystore.key=${own.key}`, `ssl.keystore.certificate.chain=${own.certificate}`];
    for (const settings of [[store], two, inline]) expect(start(...settings).subjectOf("SSL")).toBe("CN=own");
  });

  it("override the node's, and listeners with the same stores share them", () => {
    const { tls, subjectOf } = start(
      store,
      `listener.name.b.ssl.keystore.location=${file("ca", ca.key + ca.certificate)}`,
    );
    expect([subjectOf("A"), subjectOf("B")]).toEqual(["CN=own", "CN=CA"]);
    expect(tls.ofListener("A").tls.source).toBe(tls.ofListener("C").tls.source);
  });

  it("apply ssl.client.auth to SASL_SSL only with the listener's prefix", () => {
    const trust = `ssl.truststore.certificates=${ca.certificate}`;
    const { tls } = start(
      store,
      trust,
      "ssl.client.auth=required",
      "listener.name.b.ssl.client.auth=requested",
    );
    const modeOf = (listener: string, hasSasl: boolean) =>
      tls.ofListener(listener, { hasSasl }).tls.clientAuth;
    expect([modeOf("A", false), modeOf("A", true), modeOf("B", true)]).toEqual([
      "required",
      "none",
      "requested",
    ]);
  });

  it.each([
    ["ssl.keystore.location=", /the listener SSL uses TLS, but has no certificate/],
    [
      "listener.name.ssl.ssl.keystore.location=none.jks",
      /listener.name.ssl.ssl.keystore.location \(none.jks\): .* not exist/,
    ],
    [
      "ssl.keystore.certificate.chain=text",
      /ssl.keystore.certificate.chain and ssl.keystore.location are both set/,
    ],
    ["ssl.client.auth=requested", /trusts no authority; set ssl.truststore.location/],
    ["ssl.keystore.type=PKCS11", /it must be JKS, PKCS12 or PEM/],
    ["ssl.engine.factory.class=com.example.Engine", /cannot load Java classes/],
    ["ssl.principal.mapping.rules=default", /"default" is not a rule/],
    ["ssl.enabled.protocols=TLSv1", /enable TLSv1.2 or TLSv1.3/],
    ["ssl.cipher.suites=TLS_NONE", /TLS_NONE is supported/],
  ])("stop the start at %s, but only if a listener uses TLS", (setting, message) => {
    const { tls } = start(store, setting);
    expect(() => tls.ofListener("SSL")).toThrow(ConfigError);
    expect(() => tls.ofListener("SSL")).toThrow(message);
  });
});

describe("a node", () => {
  it("exports the days until its certificates expire", async () => {
    const { tls, metrics } = start(store, `ssl.truststore.certificates=${ca.certificate}`);
    tls.ofListener("SSL");
    const exposed = await metrics.expose();
    expect(exposed).toMatch(/ottla_tls_certificate_expiry_days\{listener="SSL",store="key"\} 29\.9/);
    expect(exposed).toMatch(/ottla_tls_certificate_expiry_days\{listener="SSL",store="trust"\} 99\.9/);
  });

  it("has a problem once its certificate has expired", async () => {
    const { tls, world } = start(store);
    tls.ofListener("SSL");
    expect(tls.problems()).toEqual([]);
    await world.runFor(31 * 86_400_000);
    expect(tls.problems()).toMatchObject([
      { kind: "certificate-invalid", detail: expect.stringContaining("expired on") },
    ]);
  });

  it("warns daily of an authority as its day comes, and for a week after it", async () => {
    const clients = await createAuthority({ commonName: "clients", days: 15.5 });
    const trust = file("authorities", ca.certificate + clients.certificate);
    const lasting = await issueCertificate(ca, { commonName: "own", days: 90 });
    const keys = file("lasting", lasting.key + lasting.certificate);
    const { tls, lines, metrics, skipDay } = start(
      `ssl.keystore.location=${keys}`,
      `ssl.truststore.location=${trust}`,
    );
    for (const listener of ["A", "B"]) tls.ofListener(listener);
    tls.watch();
    const days: string[] = [];
    for (let day = 1; day <= 24; day++) {
      await skipDay();
      const logged = lines.splice(0);
      for (const line of logged) {
        expect(line).toContain(
          `"subject":"CN=clients","origin":"ssl.truststore.location (${trust})","expires":"2`,
        );
        expect(line).toContain("renew it, or remove it once nothing uses it");
      }
      days.push(logged.map((line) => (line.includes("has expired") ? "E" : "w")).join("") || "-");
      const isAlerting = /expiry_days\{listener="B",store="trust"\} (-|(1[0-3]|\d)\.)/.test(
        await metrics.expose(),
      );
      expect(isAlerting).toBe(logged.length > 0);
    }
    tls.close();
    expect(days.join("")).toBe(`-${"w".repeat(14)}${"E".repeat(7)}--`);
  });

  it("follows a reloaded trust store", async () => {
    const { tls, world, lines } = start(store, `ssl.truststore.location=${file("trust", ca.certificate)}`);
    tls.ofListener("SSL");
    tls.watch();
    const firstTrusted = () => tls.status()!.expiries!.find(({ store }) => store === "trust")!.subject;
    file("trust", ca.certificate + (await createAuthority({ commonName: "short", days: 3 })).certificate);
    await world.runFor(60_000);
    expect(lines.at(-1)).toMatch(/^a TLS certificate expires soon.*CN=short/);
    expect(firstTrusted()).toBe("CN=short");
    file("trust", ca.certificate);
    expect(firstTrusted()).toBe("CN=CA");
    tls.close();
  });

  it("notices new files without any connection, and warns once of a near expiry", async () => {
    const { tls, world, lines } = start(`ssl.keystore.location=${file("live", own.key + own.certificate)}`);
    tls.ofListener("SSL");
    tls.watch();
    const short = await issueCertificate(ca, { commonName: "short", days: 3 });
    for (const text of [short.key + own.certificate, short.key + short.certificate]) {
      file("live", text);
      await world.runFor(60_000);
    }
    tls.close();
    expect(lines).toEqual([
      expect.stringMatching(/^cannot reload the TLS stores.*does not match/),
      expect.stringMatching(/^reloaded the TLS stores.*CN=short/),
      expect.stringMatching(/^a TLS certificate expires soon.*CN=short/),
    ]);
  });
});
