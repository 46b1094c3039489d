// test: which TLS settings and login each client of a task gets, and that a login stays with its cluster.
import { describe, expect, it } from "vitest";
import type { ConnectionConfig } from "../../client/core.ts";
import type { Config } from "../options.ts";
import { adminOptions, connectionOf, readClientSettings } from "./client-settings.ts";
import { readWorkerSettings } from "./worker-settings.ts";

const scramModule = "org.apache.kafka.common.security.scram.ScramLoginModule";
const jaas = (user: string): string => `${scramModule} required username="${user}" password="${user}-pw";`;

const secured = {
  "bootstrap.servers": "one:9093,two:9093",
  "security.protocol": "SASL_SSL",
  "sasl.mechanism": "SCRAM-SHA-512",
  "sasl.jaas.config": jaas("worker"),
  "ssl.truststore.location": "/ca.pem",
  "ssl.keystore.location": "/worker.pem",
};

const overrides = (kind: string, settings: Config): Config =>
  Object.fromEntries(Object.entries(settings).map(([key, value]) => [`${kind}.override.${key}`, value]));

function summary({ bootstrap, ssl, sasl }: ConnectionConfig): string {
  const key = typeof ssl === "object" ? (ssl.keyStore?.file ?? "tls") : ssl ? "tls" : "plain";
  return `${bootstrap} ${key} ${sasl && "username" in sasl ? sasl.username : "nobody"}`;
}

/** Combines the settings as a task does. */
function clientsOf(worker: Config, connector: Config, connection = readWorkerSettings(worker).connection) {
  const { clients, problems } = readClientSettings(worker, connector);
  return {
    problems: [...problems.values()].join("\n"),
    producer: summary({ ...connection, ...clients.producer }),
    consumer: summary({ ...connection, ...clients.consumer }),
    extra: summary(connectionOf(clients, "producer", connection)),
    admin: summary(adminOptions(clients, "producer", connection)),
  };
}

const ofWorker = "one:9093,two:9093 /worker.pem worker";

describe("in the worker's cluster", () => {
  it("every client inherits the worker's login", () => {
    const all = { producer: ofWorker, consumer: ofWorker, extra: ofWorker, admin: ofWorker };
    expect(clientsOf(secured, {})).toEqual({ problems: "", ...all });
    const repeated = overrides("producer", {
      "security.protocol": "SASL_SSL",
      "bootstrap.servers": "TWO:9093",
    });
    expect(clientsOf(secured, repeated)).toMatchObject({
      problems: "",
      admin: "TWO:9093 /worker.pem worker",
    });
  });

  it("the worker's producer.* and admin.* replace it, and a connector's login replaces both", () => {
    const worker = {
      ...secured,
      "producer.sasl.jaas.config": jaas("p"),
      "admin.sasl.jaas.config": jaas("a"),
    };
    const as = (user: string): string => ofWorker.replace(/worker$/, user);
    expect(clientsOf(worker, {})).toMatchObject({ producer: as("p"), admin: as("a"), consumer: ofWorker });
    const own = overrides("producer", { "sasl.username": "own", "sasl.password": "own-pw" });
    expect(clientsOf(worker, own)).toMatchObject({ problems: "", producer: as("own"), admin: as("own") });
    const both = { ...own, ...overrides("admin", { "sasl.jaas.config": jaas("boss") }) };
    expect(clientsOf(worker, both)).toMatchObject({ producer: as("own"), admin: as("boss") });
  });

  it.each<Config>([
    { "security.protocol": "SASL_PLAINTEXT" },
    { "sasl.mechanism": "PLAIN" },
    { "ssl.truststore.location": "/other.pem" },
    { "ssl.endpoint.identification.algorithm": "" },
    { "sasl.username": "other" },
    { "sasl.oauthbearer.token.endpoint.url": "https://tokens.example" },
  ])("a connector that sets %j does not get the worker's login", (settings) => {
    const { problems, producer, admin } = clientsOf(secured, overrides("producer", settings));
    expect(problems).toContain(`producer.override.${Object.keys(settings)[0]}`);
    expect([producer, admin].join()).not.toMatch(/ worker\b/);
  });
});

describe("in another cluster", () => {
  it.each(["far:9093", "one:9093,far:9093", "one:9094"])("%s gets neither login nor key", (servers) => {
    const worker = {
      ...secured,
      "producer.sasl.jaas.config": jaas("p"),
      "admin.sasl.jaas.config": jaas("a"),
    };
    const elsewhere = overrides("producer", { "bootstrap.servers": servers });
    expect(clientsOf(worker, elsewhere).problems).toMatch(
      /^producer.override.bootstrap.servers: .*not used with/,
    );
    const own = `${servers} tls own`;
    const withLogin = { ...elsewhere, ...overrides("producer", { "sasl.jaas.config": jaas("own") }) };
    const expected = { problems: "", producer: own, extra: own, admin: own, consumer: ofWorker };
    expect(clientsOf(worker, withLogin)).toEqual(expected);
  });

  it("the same holds for the worker's own producer.bootstrap.servers", () => {
    const worker = { ...secured, "producer.bootstrap.servers": "far:9093" };
    expect(() => readWorkerSettings(worker)).toThrow("give this client its own in producer.sasl.*");
    const open = { ...worker, "producer.security.protocol": "SSL" };
    expect(clientsOf(open, {})).toMatchObject({
      producer: "far:9093 tls nobody",
      admin: "far:9093 tls nobody",
    });
  });

  it("a login that a program passes to the worker stays behind too", () => {
    const sasl = { mechanism: "plain", username: "program", password: "pw" } as const;
    const connection = { bootstrap: "one:9093", ssl: true, sasl };
    const elsewhere = overrides("producer", { "bootstrap.servers": "far:9092" });
    const far = "far:9092 plain nobody";
    expect(clientsOf({ "bootstrap.servers": "one:9093" }, elsewhere, connection)).toEqual({
      problems: "",
      producer: far,
      extra: far,
      admin: far,
      consumer: "one:9093 tls program",
    });
  });
});

it("never quotes a malformed JAAS line", () => {
  const { problems } = clientsOf(
    secured,
    overrides("consumer", { "sasl.jaas.config": 'X password="hunter2' }),
  );
  expect(problems).toMatch(/^consumer.override.sasl.jaas.config: /);
  expect(problems).not.toContain("hunter2");
});

it.each([" pw ", " pw \n"])("keeps the spaces of the password %j", (password) => {
  const { connection } = readWorkerSettings({ ...secured, "sasl.username": "a ", "sasl.password": password });
  expect(connection.sasl).toMatchObject({ username: "a", password: " pw " });
});

it("an override within the worker's cluster keeps the TLS that the worker's scheme asks for", () => {
  const worker = { "bootstrap.servers": "SSL://one:9093,SSL://two:9093" };
  const at = (servers: string) => clientsOf(worker, overrides("producer", { "bootstrap.servers": servers }));
  const kept = expect.stringMatching(/^SSL:\/\/two:9093 /);
  expect(at("two:9093")).toMatchObject({ producer: kept, extra: kept, admin: kept });
  expect(at("other:9092").producer).toBe("other:9092 plain nobody");
});
