// test: what the scheme of a bootstrap address does, at listeners with and without TLS.
import { expect, it, vi } from "vitest";
import { TlsError } from "../../base/tls-error.ts";
import { FakeCluster } from "../../test/support/fakes/fake-cluster.ts";
import { AdminClient } from "../admin/admin.ts";
import { withSchemeOf } from "../options/address-scheme.ts";
import { type ConnectionConfig, parseBootstrap, readConnection } from "../options/connection-options.ts";
import { ProducerClient } from "../producer/producer.ts";
import { mayShareLogin } from "../schemas/registry-location.ts";
import { Connection } from "./connection.ts";

const sasl = { mechanism: "plain", username: "alice", password: "s3cret" } as const;

/** The IP addresses of names. One fake broker answers at all of them. */
const resolved: Record<string, string> = { laptop: "127.0.1.1", localhost: "192.0.2.7" };

function fixture(options: ConnectionConfig, hasTls: boolean) {
  const fake = new FakeCluster({ more: { SaslHandshake: () => ({}), SaslAuthenticate: () => ({}) } });
  const { network, log } = fake.client;
  const listener = { hasTls };
  const connect: typeof network.connect = async ({ tls, ...target }) => {
    if ((tls !== undefined) !== listener.hasTls) throw new TlsError("closed", "closed");
    const socket = await network.connect({ ...target, host: "b1" });
    return Object.assign(socket, { remote: { ...target, host: resolved[target.host] ?? target.host } });
  };
  const env = { ...fake.client, network: { connect, listen: network.listen, loadTls: network.loadTls } };
  const settings = readConnection("test", options);
  const warn = vi.spyOn(log, "warn");
  const open = (address = options.bootstrap) =>
    fake.world.run(Connection.open(env, parseBootstrap(address)[0]!, settings));
  return { fake, env, listener, open, warnings: () => warn.mock.calls.map(([, message]) => message) };
}

it.each<[ConnectionConfig, boolean, string | null]>([
  [{ bootstrap: "SSL://b1" }, true, null],
  [{ bootstrap: "SASL_SSL://b1,b2", sasl }, true, null],
  [{ bootstrap: ["kafka+ssl://b1:9092"] }, true, null],
  [{ bootstrap: "PLAINTEXT://b1" }, false, null],
  [{ bootstrap: "kafka://b1" }, false, null],
  [{ bootstrap: "SSL://127.0.0.1" }, false, "nothing is encrypted"],
  [{ bootstrap: "SSL://[::1]" }, false, "nothing is encrypted"],
  [{ bootstrap: "SASL_SSL://laptop", sasl }, false, "nothing is encrypted"],
  [{ bootstrap: "PLAINTEXT://b1", ssl: true }, true, "ssl is set"],
  [{ bootstrap: "PLAINTEXT://b1,SSL://b1:9093" }, true, "disagree about TLS"],
  [{ bootstrap: "SASL_PLAINTEXT://b1" }, false, "set sasl"],
  [{ bootstrap: "INTERNAL://b1" }, false, "only the port selects a listener"],
])("%j connects where TLS is %s, with the warning %s", async (options, hasTls, warning) => {
  const { open, warnings } = fixture(options, hasTls);
  await open();
  await open();
  expect(warnings()).toEqual(warning === null ? [] : [expect.stringContaining(warning)]);
});

it.each<ConnectionConfig>([
  { bootstrap: "SSL://b1" },
  { bootstrap: "SASL_SSL://b1", sasl: { ...sasl, mechanism: "scram-sha-512" } },
  { bootstrap: "b1,SSL://127.0.0.1" },
  { bootstrap: "PLAINTEXT://b1,SSL://b1:9093" },
  { bootstrap: "SSL://127.0.0.1.example.com" },
  { bootstrap: "SSL://127.0.0.256" },
  { bootstrap: "SSL://localhost" },
])("%j is refused if it leads to another machine without TLS", async (options) => {
  const { fake, open } = fixture(options, false);
  await expect(open()).rejects.toMatchObject({
    code: "TLS_FAILED",
    message: expect.stringMatching(/^connect to \S+:9092: this port does not use TLS.*remove the scheme$/),
  });
  expect(fake.requests.map(({ api }) => api)).toEqual(["ApiVersions"]);
});

it("a broker on loopback without TLS cannot send the client to another machine", async () => {
  const bootstrap = "SSL://127.0.0.1";
  const { fake, env } = fixture({ bootstrap }, false);
  fake.addTopic("t");
  const sent = new ProducerClient(env, { bootstrap }).send({ topic: "t", value: "x" });
  await expect(fake.world.run(sent)).rejects.toThrow(/b1:9092.*remove the scheme/);
  expect(fake.count("Metadata")).toBeGreaterThan(0);
  expect(fake.count("Produce")).toBe(0);
});

it("a client without TLS does not use new bootstrap addresses that ask for it", async () => {
  const fake = new FakeCluster();
  const warn = vi.spyOn(fake.client.log, "warn");
  const options = { bootstrap: "gone", rebootstrap: () => "SSL://b1", apiTimeoutMs: 30_000 };
  await expect(fake.world.run(new AdminClient(fake.client, options).listTopics())).rejects.toThrow("gone");
  expect(fake.requests).toEqual([]);
  expect(JSON.stringify(warn.mock.calls)).toContain("SSL://b1 asks for TLS");
});

it("other addresses of a cluster keep its scheme", () => {
  expect(withSchemeOf({ bootstrap: "SASL_SSL://a:1" }, "b:1,[::1]:2")).toBe("SSL://b:1,SSL://[::1]:2");
  expect(withSchemeOf({ bootstrap: "a:1" }, "b:1")).toBe("b:1");
});

it("a client that has used TLS never falls back to plain text", async () => {
  const { open, listener } = fixture({ bootstrap: "SSL://127.0.0.1" }, true);
  await open();
  listener.hasTls = false;
  await expect(open()).rejects.toMatchObject({ code: "TLS_FAILED" });
});

it("a password that the scheme protects is not sent in plain text", async () => {
  const options = { bootstrap: "SASL_SSL://b1", sasl, ssl: false };
  const { fake, open } = fixture(options, false);
  await expect(open()).rejects.toThrow("this port does not use TLS");
  expect(fake.count("SaslAuthenticate")).toBe(0);
  expect(mayShareLogin(options, "http://b1:8081")).toBe(false);
});

it("an address with a login is refused without being quoted", () => {
  expect(() => parseBootstrap("kafka://alice:s3cret@b1")).toThrow(/^bootstrap has an address with a login/);
});
