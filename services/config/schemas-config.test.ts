// test: which TLS and logins the schema registry gets, and where it is advertised.
import { expect, it } from "vitest";
import { extraBrokersOf } from "./extra-brokers.ts";
import { resolveConfig } from "./node-config.ts";

function configWith(...overrides: string[]): ReturnType<typeof resolveConfig> {
  return resolveConfig({ overrides: ["node.id=1", "ottla.schemas.listener=:8081", ...overrides] });
}

it("listens on loopback unless it has a host, and is off without the setting", () => {
  expect(configWith().schemasListener).toMatchObject({ host: "127.0.0.1", port: 8081 });
  expect(configWith("ottla.schemas.listener=").schemasListener).toBeNull();
});

it("does not take its security from an open listener unless it is told to", () => {
  const mixed = [
    "listeners=PLAINTEXT://:9092,SSL://:9094,SASL_PLAINTEXT://:9095",
    "sasl.enabled.mechanisms=SCRAM-SHA-512",
  ];
  const nameWith = (...more: string[]) => configWith(...mixed, ...more).schemasListener!.securedLike.name;
  expect(nameWith()).toBe("SASL_PLAINTEXT");
  expect(nameWith("ssl.client.auth=required")).toBe("SSL");
  expect(nameWith("ottla.schemas.security.listener.name=plaintext")).toBe("PLAINTEXT");
  expect(() => nameWith("ottla.schemas.security.listener.name=other")).toThrow("one of the listeners");
});

it("allows plain HTTP only on request, and only beside an open listener", () => {
  const mixed = "listeners=PLAINTEXT://:9092,SSL://:9094";
  const allow = "ottla.schemas.allow.plaintext=true";
  expect(configWith(mixed).schemasListener!.plainFor).toEqual([]);
  expect(configWith(mixed, allow).schemasListener!.plainFor).toEqual(["PLAINTEXT"]);
  expect(() => configWith("listeners=SSL://:9094", "inter.broker.listener.name=SSL", allow)).toThrow(
    "would leave the schema registry open",
  );
});

it("is served by the first broker of a node, on a port that no extra broker needs", () => {
  const facts = { cores: 2, memoryBytes: 2 ** 32, idsWithReplicas: [] };
  const extras = (port: number) =>
    extraBrokersOf(configWith("ottla.brokers.per.node=2", `ottla.schemas.listener=:${port}`), facts);
  expect(extras(8081)[0]!.settings["ottla.schemas.listener"]).toBe("");
  expect(() => extras(9102)).toThrow("port 9102 of ottla.schemas.listener");
});
