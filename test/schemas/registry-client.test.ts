// test: the wire format, and how the registry client finds, trusts and logs in to a registry.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import fc from "fast-check";
import { expect, it } from "vitest";
import { limits } from "../../base/limits.ts";
import { realClientEnv } from "../../base/real/client-env.ts";
import { readConnection } from "../../client/options/connection-options.ts";
import { RegistryClient } from "../../client/schemas/registry-client.ts";
import { mayShareLogin } from "../../client/schemas/registry-location.ts";
import { openSchemaCache } from "../../client/schemas/schema-cache.ts";
import * as framing from "../../proto/schemas/framing.ts";
import { answer, SchemaFixture } from "../support/fakes/schema-fixture.ts";

it("writes and reads message indexes", () => {
  const hex = (indexes: number[]): string =>
    Buffer.from(framing.encodeMessageIndexes(indexes)).toString("hex");
  expect([[0], [1], [1, 1]].map(hex)).toEqual(["00", "0202", "040202"]);
  fc.assert(
    fc.property(fc.array(fc.nat(100_000), { minLength: 1 }), (indexes) => {
      const bytes = framing.encodeMessageIndexes(indexes);
      expect(framing.readMessageIndexes(bytes)).toEqual({ indexes, end: bytes.length });
    }),
  );
});

it("reads any bytes as a frame, or refuses them", () => {
  const bytes = fc
    .tuple(fc.nat(2), fc.uint8Array({ maxLength: 24 }))
    .map(([magic, rest]) => Buffer.of(magic, ...rest));
  fc.assert(
    fc.property(bytes, fc.option(bytes), (value, header) => {
      const headers = [{ key: "__key_schema_id", value: header }];
      const key = framing.schemaKeyOf(value, "key", headers);
      if (key === null) expect(() => framing.readFrame(value, "key", headers)).toThrow(framing.FramingError);
      else expect(framing.readFrame(value, "key", headers).key).toBe(key);
      try {
        expect(framing.readMessageIndexes(value).end).toBeLessThanOrEqual(value.length);
      } catch (error) {
        expect(error).toBeInstanceOf(framing.FramingError);
      }
    }),
  );
});

it.each([
  ["plain", false, "http://b1", true],
  ["plain", true, "http://localhost", false],
  ["plain", true, "https://b1", true],
  ["scram-sha-256", false, "http://b1", false],
  ["scram-sha-256", false, "https://b1", false],
  ["scram-sha-256", false, "http://localhost", false],
  ["scram-sha-256", { rejectUnauthorized: false }, "https://b1", false],
  ["scram-sha-256", true, "https://b1", true],
] as const)("shares a %s login with ssl %j at %s: %s", (mechanism, ssl, url, isShared) => {
  const sasl = { mechanism, username: "u", password: "p" };
  expect(mayShareLogin({ bootstrap: "b1", ssl, sasl }, url)).toBe(isShared);
});

it("never gives the cluster's login to a registry in the option, and tries the next URL", async () => {
  const fixture = new SchemaFixture();
  const sasl = { mechanism: "plain", username: "u", password: "p" } as const;
  const schemaRegistry = "http://a.test/,http://b.test/base";
  using client = new RegistryClient(fixture.env, { ...fixture.connection, sasl, schemaRegistry });
  fixture.fault = ({ url }) => (url.includes("a.test") ? "silent" : null);
  for (const id of [1, 2]) await fixture.world.run(client.schema(id));
  expect(fixture.calls.map(({ url, headers }) => [url, headers.authorization])).toEqual([
    ["http://a.test/schemas/ids/1", undefined],
    ["http://b.test/base/schemas/ids/1", undefined],
    ["http://b.test/base/schemas/ids/2", undefined],
  ]);
  await expect(client.deleteSubject("..")).rejects.toThrow("cannot be the name of a subject");
});

it("does not quote a wrong option", () => {
  const read = () =>
    readConnection("new Producer", { bootstrap: "b", schemaRegistry: "http://u:secret@a.test" });
  expect(read).toThrow(/^(?!.*secret).*a login belongs in username and password/);
});

it("asks the brokers for the URL, and again when the registry has moved", async () => {
  const fixture = new SchemaFixture();
  let value = "http://old.test";
  fixture.cluster.fault = ({ api, body }) => {
    if (api !== "DescribeConfigs") return null;
    const configs = [{ name: "ottla.schemas.url", value }];
    return { kind: "answer", body: { results: [{ ...body.resources[0], configs }] } };
  };
  using cache = openSchemaCache(fixture.env, { bootstrap: fixture.cluster.bootstrap });
  await fixture.world.run(cache.load(1)!);
  fixture.fault = ({ url }) => (url.includes("old.test") ? "away" : null);
  value = "";
  const loading = cache.load(2)!;
  await fixture.pass(10_000);
  value = "http://new.test";
  await fixture.world.run(loading);
  expect(cache.known(2)?.text).toBe("second");
});

it("asks twice before an id is unknown, and fetches references in the order of their use", async () => {
  const fixture = new SchemaFixture();
  const reference = (name: string) => ({ name, subject: name, version: 1 });
  const stored = (schema: string, ...names: string[]) =>
    answer(200, { schema, id: 1, subject: schema, version: 1, references: names.map(reference) });
  fixture.fault = ({ url }) => {
    if (fixture.calls.length === 1) return null;
    if (url.includes("/ids/")) return stored("root", "a", "b");
    return url.includes("/a/") ? stored("a", "b") : stored("b", "a");
  };
  using cache = openSchemaCache(fixture.env, fixture.connection);
  await fixture.world.run(Promise.all([cache.load(7), cache.load(7)]));
  expect(cache.known(7)?.imports.map(({ name }) => name)).toEqual(["b", "a"]);
  expect(fixture.calls.length).toBe(4);
});

it("logs in over HTTP, follows no redirect, and bounds answers and time", async () => {
  await using server = createServer((request, response) => {
    if (request.url === "/subjects") response.end(JSON.stringify([request.headers.authorization]));
    else if (request.url === "/mode") response.writeHead(302, { location: "/subjects" }).end();
    else if (request.url === "/config") response.end(Buffer.alloc(limits.registryResponseBytesMax + 1));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const open = (options: object): RegistryClient =>
    new RegistryClient(realClientEnv(), { bootstrap: "unused.test", schemaRegistry: { url, ...options } });
  try {
    expect(await open({ username: "u", password: "p" }).subjects()).toEqual(["Basic dTpw"]);
    expect(await open({ token: async () => "t" }).subjects()).toEqual(["Bearer t"]);
    await expect(open({}).mode()).rejects.toThrow(/unavailable.*redirect/);
    await expect(open({}).config()).rejects.toThrow(/more than \d+ bytes/);
    await expect(open({ timeoutMs: 20 }).schema(1)).rejects.toThrow("no response within 20 ms");
  } finally {
    server.closeAllConnections();
  }
});
