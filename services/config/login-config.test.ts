// test: the settings of logins: prefixes, variables, JAAS text and files, and what stops the start.
import { inspect } from "node:util";
import { describe, expect, it } from "vitest";
import { containerEnvironment } from "./container-environment.ts";
import { type NodeConfig, resolveConfig } from "./node-config.ts";
import { environmentName } from "./values.ts";

const kafka = "org.apache.kafka.common.security";
const plain = `${kafka}.plain.PlainLoginModule`;
const listeners = [
  "node.id=1",
  "listeners=CLIENTS://:9092,OUT_SIDE://:9094",
  "listener.security.protocol.map=CLIENTS:SASL_PLAINTEXT,OUT_SIDE:SASL_PLAINTEXT",
  "sasl.enabled.mechanisms=PLAIN",
];

function readerOf(files: Record<string, string>): (path: string) => string {
  return (path) => {
    if (files[path] === undefined) throw new Error("no such file");
    return files[path];
  };
}

function resolve(lines: string[], environment: Record<string, string> = {}, files = {}): NodeConfig {
  const file = { name: "server.properties", text: [...listeners, ...lines].join("\n") };
  return resolveConfig({ file, environment, readFile: readerOf(files) });
}

/** Without the one about the port for other nodes, which these configurations leave open. */
function warningsOf({ warnings }: NodeConfig): string[] {
  return warnings.filter((warning) => !warning.includes("other nodes"));
}

function usersOf(config: NodeConfig, listener: string): Record<string, string> {
  const mechanism = config.sasl.get(listener)!.mechanisms.find((one) => one.name === "PLAIN")!;
  return Object.fromEntries(mechanism.passwords());
}

describe("settings with a listener's prefix", () => {
  it("win over the node's, and a mechanism's over both, also as variables", () => {
    const config = resolve(
      ["connections.max.reauth.ms=1", "listener.name.clients.connections.max.reauth.ms=2"],
      {
        KAFKA_LISTENER_NAME_CLIENTS_SASL_ENABLED_MECHANISMS: "PLAIN,SCRAM-SHA-256,scram-sha-512",
        KAFKA_LISTENER_NAME_CLIENTS_SCRAM___SHA___256_CONNECTIONS_MAX_REAUTH_MS: "3",
        KAFKA_LISTENER_NAME_CLIENTS_SCRAM_SHA_512_CONNECTIONS_MAX_REAUTH_MS: "4",
        KAFKA_LISTENER_NAME_OUT__SIDE_PLAIN_SASL_JAAS_CONFIG: `${plain} required user_bob="hunter2";`,
      },
    );
    const lifetimes = (name: string) => config.sasl.get(name)!.mechanisms.map(({ lifetimeMs }) => lifetimeMs);
    expect([lifetimes("CLIENTS"), lifetimes("OUT_SIDE")]).toEqual([[2, 3, 4], [1]]);
    expect([usersOf(config, "CLIENTS"), usersOf(config, "OUT_SIDE")]).toEqual([{}, { bob: "hunter2" }]);
    expect(warningsOf(config)).toEqual([]);
    const entry = config.values.entry("listener.name.out_side.plain.sasl.jaas.config");
    expect(entry?.definition.sensitive).toBe(true);
    expect(inspect(config, { depth: null }) + JSON.stringify(config)).not.toContain("hunter2");
  });

  it("cause a warning if they apply to nothing", () => {
    expect(warningsOf(resolve(["listener.name.client.plain.sasl.jaas.config=hunter2"]))).toEqual([
      "listener.name.client.plain.sasl.jaas.config has no effect: no such listener or mechanism; the " +
        "listeners are CLIENTS, OUT_SIDE",
    ]);
    const { warnings } = resolveConfig({ overrides: ["node.id=1", "sasl.enabled.mechanisms=PLAIN"] });
    expect(warnings).toEqual([expect.stringContaining("no listener asks for a login")]);
  });
});

describe("a login setting that cannot be honoured", () => {
  const oauth = ["sasl.enabled.mechanisms=OAUTHBEARER", "sasl.oauthbearer.expected.issuer=i"];
  const audience = "sasl.oauthbearer.expected.audience=a";
  const url = "sasl.oauthbearer.jwks.endpoint.url";

  it.each([
    [["sasl.enabled.mechanisms=GSSAPI"], "Kerberos (GSSAPI, the default) is not supported; choose from"],
    [["sasl.enabled.mechanisms=PLAIN,AWS_MSK_IAM"], "AWS_MSK_IAM is not supported"],
    [["principal.builder.class=com.example.Builder"], "cannot load the Java class com.example.Builder"],
    [["security.providers=com.example.Fips"], "security.providers: Ottla cannot load"],
    [["client.quota.callback.class=com.example.Q"], "client.quota.callback.class: Ottla cannot load"],
    [
      ["listener.name.clients.plain.sasl.server.callback.handler.class=com.example.Ldap"],
      "listener.name.clients.plain.sasl.server.callback.handler.class: Ottla cannot load",
    ],
    [["sasl.jaas.config=com.example.LdapModule required;"], "login module com.example.LdapModule is not"],
    [["sasl.jaas.config=hunter2 required;"], "the login module is not supported"],
    [[`sasl.jaas.config=${plain} required user_a="hunter2"`], 'column 82: expected ";"'],
    [[`sasl.jaas.config=${plain} required user_a="";`], "user_a has an empty password"],
    [["ottla.sasl.jaas.file=/jaas.conf"], "ottla.sasl.jaas.file: /jaas.conf cannot be read"],
    [oauth, `needs ${url} and sasl.oauthbearer.expected.audience`],
    [[...oauth, audience, `${url}=http://login.example/keys`], "must be an https: or file: URL"],
    [[...oauth, audience, `${url}=https://a:hunter2@login.example/`], "must not contain a user name"],
  ])("stops the start: %j", (lines, message) => {
    expect(() => resolve(lines)).toThrow(message);
    expect(() => resolve(lines)).not.toThrow("hunter2");
  });

  it("is not a missing audience, if tokens may lack one", () => {
    const lines = [...oauth, `${url}=https://login.example/keys`];
    const allowance = "ottla.oauthbearer.allow.missing.audience=true";
    expect(() => resolve(lines)).toThrow(`set ${allowance}`);
    const { sasl, warnings } = resolve([...lines, allowance]);
    expect(sasl.get("CLIENTS")!.mechanisms).toMatchObject([
      { oauth: { audiences: [], allowsMissingAudience: true } },
    ]);
    expect(warnings.join()).not.toContain("audience");
  });

  it("is not Kafka's own classes, Kerberos beside another mechanism, or the brokers' own login", () => {
    const { warnings, sasl } = resolve([
      "sasl.enabled.mechanisms=GSSAPI,SCRAM-SHA-512",
      `principal.builder.class=${kafka}.authenticator.DefaultKafkaPrincipalBuilder`,
      `sasl.jaas.config=${kafka}.scram.ScramLoginModule required username="a" password="b";`,
      "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512",
    ]);
    expect(sasl.get("CLIENTS")!.mechanisms.map(({ name }) => name)).toEqual(["SCRAM-SHA-512"]);
    expect(warnings.join()).toContain("CLIENTS does not offer GSSAPI");
    expect(warnings.join()).toContain("Nodes authenticate each other with certificates");
  });
});

describe("a setting that restricts who gets in", () => {
  const tls = "listener.security.protocol.map=CLIENTS:SSL,OUT_SIDE:SASL_SSL,ELSEWHERE:SSL,SSL:SSL";

  it.each([
    ["ssl.client.auht", "did you mean ssl.client.auth?"],
    ["ssl.client.authentication", "did you mean ssl.client.auth?"],
    ["listener.name.clients.ssl.clientauth", "did you mean ssl.client.auth?"],
    ["listener.name.out_side.sasl.enabled.mechanism", "did you mean sasl.enabled.mechanisms?"],
    ["listener.name.client.ssl.client.auth", "the listeners are CLIENTS, OUT_SIDE"],
    ["listener.name.ssl.ssl.client.auth", "the listeners are CLIENTS, OUT_SIDE"],
    ["listener.name.out_side.plain.ssl.client.auth", "the listeners are CLIENTS, OUT_SIDE"],
  ])("stops the start if it is misspelt: %s", (name, message) => {
    expect(() => resolve([tls, `${name}=required`])).toThrow(message);
    expect(() => resolve([tls], { [environmentName(name)]: "required" })).toThrow(message);
  });

  it("only causes a warning on a node without a secured listener, or if it is for another node", () => {
    const open = resolveConfig({ overrides: ["node.id=1", "ssl.client.auht=required"] });
    expect(open.warnings).toEqual([expect.stringContaining("has no effect")]);
    const shared = resolve([tls, "listener.name.elsewhere.ssl.client.auth=required"]);
    expect(warningsOf(shared)).toEqual([expect.stringContaining("has no effect")]);
  });

  it("causes a warning if the listener's protocol ignores it", () => {
    const map = "listener.security.protocol.map=CLIENTS:SASL_SSL,OUT_SIDE:PLAINTEXT";
    const mechanisms = "listener.name.out_side.sasl.enabled.mechanisms";
    expect(warningsOf(resolve([map, "ssl.client.auth=required", `${mechanisms}=PLAIN`]))).toEqual([
      expect.stringContaining("set listener.name.clients.ssl.client.auth"),
      expect.stringContaining("ssl.client.auth does not apply to OUT_SIDE"),
      expect.stringContaining(`${mechanisms} does not apply to OUT_SIDE`),
    ]);
    expect(warningsOf(resolve([tls, "ssl.client.auth=required"]))).toEqual([]);
  });
});

it("does not quote a line of a private key that lacks its backslashes", () => {
  const lines = ["ssl.keystore.key=-----BEGIN PRIVATE KEY-----", "MC4CAQAwBQYDK2VwBCIEIMadeUp+MadeUp/0000"];
  expect(() => resolve(lines)).toThrow(/line 6: .*backslash/);
  expect(() => resolve(lines)).not.toThrow("MadeUp");
});

describe("variables", () => {
  const files = { "/secrets.properties": "bob=from-file\n", "/run/carol": "from-folder\n" };
  const variable = (text: string): string => `\${${text}}`;
  const jaas = (password: string): string => `sasl.jaas.config=${plain} required user_u="${password}";`;
  const classOf = (name: string): string =>
    `config.providers.secrets.class=org.apache.kafka.common.config.provider.${name}`;

  it.each([
    ["env:PASSWORD", "from-env"],
    ["file:/secrets.properties:bob", "from-file"],
    ["dir:/run:carol", "from-folder"],
    ["secrets:/run:carol", "from-folder"],
    ["just:text", variable("just:text")],
  ])("are filled in: %s", (text, password) => {
    const lines = [jaas(variable(text)), "config.providers=secrets", classOf("DirectoryConfigProvider")];
    const config = resolve(lines, { PASSWORD: "from-env" }, files);
    expect([usersOf(config, "CLIENTS"), warningsOf(config)]).toEqual([{ u: password }, []]);
  });

  it.each([
    ["env:MISSING", "has no value: the environment has no MISSING"],
    ["file:/secrets.properties:eve", "has no value: /secrets.properties has no eve"],
    ["file:/none:eve", "sasl.jaas.config: /none cannot be read"],
    ["file:eve", "needs a path"],
    ["secrets:a:b", "needs the Java class"],
  ])("never become the password themselves: %s", (text, message) => {
    expect(() => resolve([jaas(variable(text)), classOf("Vault")], {}, files)).toThrow(message);
  });
});

describe("the variables of Kafka's images", () => {
  const files = {
    "/etc/kafka/jaas.conf":
      `KafkaServer { ${plain} required user_all="a"; };\n` +
      `out_side.KafkaServer { ${plain} required user_out="b"; };`,
    "/etc/kafka/secrets/store_creds": "store-secret\n",
  };
  const KAFKA_OPTS = "-Xmx1g -Djava.security.auth.login.config=/etc/kafka/jaas.conf";

  function inContainer(variables: Record<string, string>) {
    const { environment, warnings } = containerEnvironment({
      environment: variables,
      file: null,
      hostname: "kafka",
      dataFolder: "/data",
      mounted: [],
      isWritable: () => true,
      isFormatted: () => false,
      sha256: () => new Uint8Array(32),
    });
    return { config: resolveConfig({ environment, variables, readFile: readerOf(files) }), warnings };
  }

  it("name a JAAS file in KAFKA_OPTS, with a section for all listeners or for one", () => {
    const config = resolve([], { KAFKA_OPTS }, files);
    expect([usersOf(config, "CLIENTS"), usersOf(config, "OUT_SIDE")]).toEqual([{ all: "a" }, { out: "b" }]);
  });

  it("name stores and their passwords by file", () => {
    const stores = {
      KAFKA_SSL_KEYSTORE_FILENAME: "kafka.jks",
      KAFKA_SSL_KEYSTORE_CREDENTIALS: "store_creds",
      KAFKA_SSL_KEY_PASSWORD: `\${env:KEY_PASSWORD}`,
      KEY_PASSWORD: "key-secret",
    };
    const { config, warnings } = inContainer({
      ...stores,
      KAFKA_OPTS,
      KAFKA_ADVERTISED_LISTENERS: "OUT_SIDE://kafka:9092",
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: "OUT_SIDE:SASL_SSL,CONTROLLER:PLAINTEXT",
      KAFKA_LISTENER_NAME_OUT__SIDE_SASL_ENABLED_MECHANISMS: "PLAIN",
    });
    const own = config.values.ofListener("OUT_SIDE");
    expect(own.get("ssl.keystore.location")).toBe("/etc/kafka/secrets/kafka.jks");
    expect([own.get("ssl.keystore.password"), own.get("ssl.key.password")]).toEqual([
      "store-secret",
      "key-secret",
    ]);
    expect([usersOf(config, "OUT_SIDE"), warnings]).toEqual([{ out: "b" }, []]);
  });

  it("stop the start if the authorizer's is misspelt", () => {
    const variables = {
      KAFKA_ADVERTISED_LISTENERS: "SASL_PLAINTEXT://kafka:9092",
      KAFKA_SASL_ENABLED_MECHANISMS: "PLAIN",
      KAFKA_AUTHORIZER_CLASS: "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    };
    expect(() => inContainer(variables)).toThrow("did you mean authorizer.class.name?");
  });

  it("read no password file unless a listener has TLS", () => {
    const { warnings } = inContainer({ KAFKA_SSL_KEY_CREDENTIALS: "missing" });
    expect(warnings).toEqual(["KAFKA_SSL_KEY_CREDENTIALS has no effect: no listener has TLS"]);
  });
});
