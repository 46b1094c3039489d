// core: turns the properties of Java's client or of librdkafka, as in a client.properties file, into
// connection options. A security property that cannot be honoured is an error; other properties are ignored,
// because such files also configure producers and consumers. Errors never quote a secret.
import { parseJaas } from "../../base/formats/jaas.ts";
import { nearestName } from "../../base/nearest-name.ts";
import { asError, ClientError } from "../errors.ts";
import type { ConnectionConfig } from "./connection-options.ts";
import { type SaslOptions, type SslOptions, saslMechanisms, saslRule, sslRule } from "./security-options.ts";

const tlsProperties = [
  "ssl.truststore.location",
  "ssl.truststore.password",
  "ssl.truststore.certificates",
  "ssl.keystore.location",
  "ssl.keystore.password",
  "ssl.keystore.key",
  "ssl.keystore.certificate.chain",
  "ssl.key.password",
  "ssl.ca.location",
  "ssl.ca.pem",
  "ssl.certificate.location",
  "ssl.certificate.pem",
  "ssl.key.location",
  "ssl.key.pem",
  "ssl.endpoint.identification.algorithm",
  "ssl.enabled.protocols",
  "ssl.cipher.suites",
  "enable.ssl.certificate.verification",
] as const;

const loginProperties = [
  "sasl.mechanism",
  "sasl.mechanisms",
  "sasl.jaas.config",
  "sasl.username",
  "sasl.password",
  "sasl.login.callback.handler.class",
  "sasl.oauthbearer.token.endpoint.url",
  "sasl.oauthbearer.client.id",
  "sasl.oauthbearer.client.secret",
  "sasl.oauthbearer.client.credentials.client.id",
  "sasl.oauthbearer.client.credentials.client.secret",
  "sasl.oauthbearer.scope",
  "sasl.oauthbearer.extensions",
] as const;

type PropertyName = "security.protocol" | (typeof tlsProperties)[number] | (typeof loginProperties)[number];
type Read = (...names: PropertyName[]) => string | undefined;

const known: readonly string[] = ["security.protocol", ...tlsProperties, ...loginProperties];
/** They tune Java or librdkafka, or state what is detected anyway. Ignoring them weakens nothing. */
const harmless = [
  /^ssl\.((key|trust)store\.type|protocol|(key|trust)manager\.algorithm|secure\.random\.implementation)$/,
  /^sasl\.(kerberos|login\.(refresh|retry|connect|read))\./,
  /^sasl\.oauthbearer\.(method|header\.urlencode)$/,
];
const protocols = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"];

/** Whether the property is about TLS or logins, so that `connectionFromProperties` uses or refuses it. */
export function isSecurityProperty(name: string): boolean {
  return /^(ssl|sasl|security)\./.test(name) || known.includes(name);
}

/**
 * Reads `bootstrap.servers`, `client.id`, `security.protocol`, `ssl.*` and `sasl.*`. The result has `ssl` and
 * `sasl` only if `security.protocol` is set. `resolvePath` is applied to the locations of files.
 * `onWarning` is called if the protocol leaves properties unused. Throws ClientError INVALID_OPTION.
 */
export function connectionFromProperties(
  properties: ReadonlyMap<string, string>,
  resolvePath: (path: string) => string = (path) => path,
  onWarning: (message: string) => void = () => {},
): Partial<Pick<ConnectionConfig, "bootstrap" | "clientId" | "ssl" | "sasl">> {
  const plain = withoutUndefined({
    bootstrap: properties.get("bootstrap.servers") || undefined,
    clientId: properties.get("client.id") || undefined,
  });
  const read: Read = (...names) => names.map((name) => properties.get(name)).find((value) => value);
  const used = [...properties.keys()].filter(
    (name) => isSecurityProperty(name) && !harmless.some((one) => one.test(name)),
  );
  for (const name of used) {
    if (known.includes(name) || properties.get(name) === "") continue;
    const near = nearestName(name, known);
    throw invalid(`${name} is not supported${near === null ? "" : `; did you mean ${near}?`}`);
  }
  const protocol = read("security.protocol")?.toUpperCase();
  if (protocol === undefined) {
    const orphan = used.find((name) => properties.get(name) !== "");
    if (orphan === undefined) return plain;
    throw invalid(
      `${orphan} is set, but security.protocol is not; set it to SSL, SASL_SSL or SASL_PLAINTEXT`,
    );
  }
  if (!protocols.includes(protocol))
    throw invalid(`security.protocol should be one of ${protocols.join(", ")}`);
  const hostCheck = properties.get("ssl.endpoint.identification.algorithm");
  const ssl = protocol.endsWith("SSL") && sslOf(read, hostCheck, resolvePath);
  const sasl = protocol.startsWith("SASL") ? saslOf(read) : null;
  const problem = sslRule.problem(ssl) ?? saslRule.problem(sasl);
  if (problem !== null) throw invalid(`the properties do not make a valid connection: ${problem}`);
  const warnOfUnused = (prefix: string, effect: string): void => {
    const names = used.filter((name) => name.startsWith(prefix) && properties.get(name) !== "");
    if (names.length === 0) return;
    const ignored = `${names.join(", ")} ${names.length === 1 ? "is" : "are"} ignored`;
    onWarning(`security.protocol is ${protocol}, so ${effect} and ${ignored}`);
  };
  if (sasl === null) warnOfUnused("sasl.", "the client does not use SASL");
  if (!ssl) warnOfUnused("ssl.", "the connection is not encrypted");
  return { ...plain, ssl, sasl };
}

function sslOf(read: Read, hostCheck: string | undefined, resolvePath: (path: string) => string): SslOptions {
  const path = (name: PropertyName): string | undefined => {
    const value = read(name);
    // With "probe", librdkafka looks for the system's authorities.
    return value === undefined || value === "probe" ? undefined : resolvePath(value);
  };
  const store = (kind: "keystore" | "truststore") => {
    const file = path(`ssl.${kind}.location`);
    return file === undefined ? undefined : { file, password: read(`ssl.${kind}.password`) };
  };
  const list = (name: PropertyName): string[] | undefined => read(name)?.split(/\s*,\s*/);
  if (hostCheck !== undefined && !/^(https|none|)$/i.test(hostCheck))
    throw invalid(
      "ssl.endpoint.identification.algorithm should be https, or empty to skip the host name check",
    );
  const verification = read("enable.ssl.certificate.verification")?.toLowerCase();
  if (verification !== undefined && verification !== "true" && verification !== "false")
    throw invalid("enable.ssl.certificate.verification should be true or false");
  const versions = list("ssl.enabled.protocols")?.filter((one) => one === "TLSv1.2" || one === "TLSv1.3");
  if (versions?.length === 0) throw invalid("ssl.enabled.protocols should include TLSv1.2 or TLSv1.3");
  const cert = read("ssl.keystore.certificate.chain", "ssl.certificate.pem", "ssl.certificate.location");
  const key = read("ssl.keystore.key", "ssl.key.pem", "ssl.key.location");
  if ((cert === undefined) !== (key === undefined)) {
    throw invalid(
      "a client certificate and its key belong together: set ssl.certificate.location and " +
        "ssl.key.location, or ssl.keystore.certificate.chain and ssl.keystore.key",
    );
  }
  return withoutUndefined({
    ca: read("ssl.truststore.certificates", "ssl.ca.pem"),
    caFile: path("ssl.ca.location"),
    trustStore: store("truststore"),
    cert: read("ssl.keystore.certificate.chain", "ssl.certificate.pem"),
    certFile: path("ssl.certificate.location"),
    key: read("ssl.keystore.key", "ssl.key.pem"),
    keyFile: path("ssl.key.location"),
    keyStore: store("keystore"),
    passphrase: read("ssl.key.password"),
    verifyHostname: hostCheck === undefined ? undefined : hostCheck.toLowerCase() === "https",
    rejectUnauthorized: verification === undefined ? undefined : verification === "true",
    protocols: versions,
    cipherSuites: list("ssl.cipher.suites"),
  });
}

function saslOf(read: Read): SaslOptions {
  const jaas = jaasOptions(read("sasl.jaas.config"));
  const name = read("sasl.mechanism", "sasl.mechanisms")?.toLowerCase();
  const mechanism = saslMechanisms.find((one) => one === name);
  if (mechanism === undefined)
    throw invalid(`sasl.mechanism should be one of ${saslMechanisms.join(", ").toUpperCase()}`);
  const handler = read("sasl.login.callback.handler.class");
  if (handler !== undefined && !/^org\.apache\.kafka\..*\.OAuthBearerLoginCallbackHandler$/.test(handler)) {
    throw invalid(
      "sasl.login.callback.handler.class names a Java class that cannot run here; " +
        "in a program, pass sasl.oauthBearerProvider instead",
    );
  }
  if (mechanism === "oauthbearer") return tokenLoginOf(read, jaas);
  const username = read("sasl.username") ?? jaas.get("username");
  const password = read("sasl.password") ?? jaas.get("password");
  if (jaas.get("tokenauth") === "true")
    throw invalid("sasl.jaas.config: delegation tokens are not supported");
  if (username && password) return { mechanism, username, password };
  throw invalid(
    `${mechanism.toUpperCase()} needs a ${username ? "password" : "user name"}: ` +
      "set sasl.username and sasl.password, or username and password in sasl.jaas.config",
  );
}

function tokenLoginOf(read: Read, jaas: ReadonlyMap<string, string>): SaslOptions {
  const tokenEndpoint = read("sasl.oauthbearer.token.endpoint.url");
  const extensions: Record<string, string> = {};
  for (const [key, value] of jaas) if (key.startsWith("extension_")) extensions[key.slice(10)] = value;
  for (const pair of read("sasl.oauthbearer.extensions")?.split(",") ?? []) {
    const at = pair.indexOf("=");
    if (at < 0) throw invalid("sasl.oauthbearer.extensions should be name=value,name=value");
    extensions[pair.slice(0, at).trim()] = pair.slice(at + 1).trim();
  }
  if (tokenEndpoint?.startsWith("file:"))
    return { mechanism: "oauthbearer", tokenFile: tokenEndpoint.replace(/^file:(\/\/)?/, ""), extensions };
  const clientId =
    read("sasl.oauthbearer.client.credentials.client.id", "sasl.oauthbearer.client.id") ??
    jaas.get("clientId");
  const clientSecret =
    read("sasl.oauthbearer.client.credentials.client.secret", "sasl.oauthbearer.client.secret") ??
    jaas.get("clientSecret");
  if (!tokenEndpoint || !clientId || !clientSecret) {
    throw invalid(
      "OAUTHBEARER needs sasl.oauthbearer.token.endpoint.url, sasl.oauthbearer.client.id and " +
        "sasl.oauthbearer.client.secret (or clientId and clientSecret in sasl.jaas.config)",
    );
  }
  const scope = read("sasl.oauthbearer.scope") ?? (jaas.get("scope") || undefined);
  return { mechanism: "oauthbearer", tokenEndpoint, clientId, clientSecret, scope, extensions };
}

function jaasOptions(text: string | undefined): ReadonlyMap<string, string> {
  if (text === undefined) return new Map();
  let entries: ReturnType<typeof parseJaas>;
  try {
    entries = parseJaas(text);
  } catch (error) {
    throw invalid(`sasl.jaas.config: ${asError(error).message}`);
  }
  if (entries.length !== 1) throw invalid("sasl.jaas.config should have exactly one login module");
  if (/\.(Plain|Scram|OAuthBearer)LoginModule$/.test(entries[0]!.module)) return entries[0]!.options;
  throw invalid(
    "sasl.jaas.config should name Kafka's PlainLoginModule, ScramLoginModule or OAuthBearerLoginModule",
  );
}

function withoutUndefined<T extends object>(value: T): { [Name in keyof T]?: Exclude<T[Name], undefined> } {
  return Object.fromEntries(Object.entries(value).filter(([, one]) => one !== undefined)) as never;
}

function invalid(message: string): ClientError {
  return new ClientError("INVALID_OPTION", message);
}
