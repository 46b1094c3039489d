// core: the options `ssl` and `sasl`, which have the shape that kafkajs uses. They hold secrets, so their
// checks never quote a value.
import { nearestName } from "../../base/nearest-name.ts";
import { isObject } from "../../base/objects.ts";
import type { Address } from "../../base/ports/network.ts";
import type { OptionRule } from "./read-options.ts";

/** A Java key store or trust store. The format (JKS, PKCS12 or PEM) is detected from the content. */
export interface StoreFile {
  readonly file: string;
  readonly password?: string | undefined;
}

/**
 * TLS settings. Files are read again when they change, so a renewed certificate needs no restart. Without
 * `ca`, `caFile` or `trustStore`, the client trusts the same authorities as Node.
 */
export interface SslOptions {
  /** Certificates to trust, in PEM. */
  readonly ca?: string | Uint8Array | readonly (string | Uint8Array)[] | undefined;
  /** The client's certificate chain in PEM, for mutual TLS. */
  readonly cert?: string | Uint8Array | undefined;
  /** The private key of `cert`, in PEM. */
  readonly key?: string | Uint8Array | undefined;
  /** The client's key and certificate chain in PKCS12. */
  readonly pfx?: Uint8Array | undefined;
  /** The password of an encrypted key, or of `pfx`. */
  readonly passphrase?: string | undefined;
  /** Like `ca`, from a file. */
  readonly caFile?: string | undefined;
  /** Like `cert`, from a file. */
  readonly certFile?: string | undefined;
  /** Like `key`, from a file. */
  readonly keyFile?: string | undefined;
  /** The client's key and certificate chain (`ssl.keystore.location`). */
  readonly keyStore?: StoreFile | undefined;
  /** Certificates to trust (`ssl.truststore.location`). */
  readonly trustStore?: StoreFile | undefined;
  /** The name to send (SNI) and to expect in every broker's certificate. Default: each broker's own host. */
  readonly servername?: string | undefined;
  /**
   * False accepts any trusted certificate, whichever host it was issued for.
   * @default true
   */
  readonly verifyHostname?: boolean | undefined;
  /**
   * False accepts any certificate, so anyone on the network can pose as the broker and read the password.
   * @default true
   */
  readonly rejectUnauthorized?: boolean | undefined;
  /** @default ["TLSv1.2", "TLSv1.3"] */
  readonly protocols?: readonly ("TLSv1.2" | "TLSv1.3")[] | undefined;
  /** IANA names, such as `TLS_AES_256_GCM_SHA384`. Default: Node's. */
  readonly cipherSuites?: readonly string[] | undefined;
}

export interface PasswordLogin {
  readonly mechanism: "plain" | "scram-sha-256" | "scram-sha-512";
  readonly username: string;
  readonly password: string;
}

export interface OAuthBearerToken {
  readonly value: string;
  /** SASL extensions, such as Confluent Cloud's `logicalCluster`. */
  readonly extensions?: Readonly<Record<string, string>> | undefined;
}

export interface TokenProviderLogin {
  readonly mechanism: "oauthbearer";
  /** Called for every login, so it should cache a token that is expensive to get. */
  readonly oauthBearerProvider: () => OAuthBearerToken | Promise<OAuthBearerToken>;
}

/** Gets its tokens with OAuth's client credentials grant, and reuses each for most of its lifetime. */
export interface TokenEndpointLogin {
  readonly mechanism: "oauthbearer";
  /** An https URL (`sasl.oauthbearer.token.endpoint.url`). */
  readonly tokenEndpoint: string;
  readonly clientId: string;
  readonly clientSecret: string;
  readonly scope?: string | undefined;
  readonly extensions?: Readonly<Record<string, string>> | undefined;
}

export interface TokenFileLogin {
  readonly mechanism: "oauthbearer";
  /** A file that another program keeps fresh, as Kubernetes does. It is read for every login. */
  readonly tokenFile: string;
  readonly extensions?: Readonly<Record<string, string>> | undefined;
}

/** The broker's side of a login with a custom mechanism. */
export interface LoginExchange extends Readonly<Address> {
  /**
   * Sends one SASL message and resolves with the broker's. Rejects if the broker refuses the login; should
   * its explanation contain `secret`, that is left out of the error.
   */
  send(message: Uint8Array, secret?: string): Promise<Uint8Array>;
}

/** A SASL mechanism that the program implements itself. */
export interface CustomLogin {
  /** As the broker knows it, such as "AWS_MSK_IAM". */
  readonly mechanism: string;
  /** Called for every login, and must finish within `connectTimeoutMs`. What it throws becomes a `cause`. */
  readonly authenticate: (exchange: LoginExchange) => Promise<void>;
}

/** How to log in. */
export type SaslOptions =
  | PasswordLogin
  | TokenProviderLogin
  | TokenEndpointLogin
  | TokenFileLogin
  | CustomLogin;

export function isCustomLogin(sasl: SaslOptions): sasl is CustomLogin {
  return (sasl as Partial<CustomLogin>).authenticate !== undefined;
}

export const saslMechanisms = ["plain", "scram-sha-256", "scram-sha-512", "oauthbearer"] as const;

export interface Field {
  readonly shouldBe: string;
  readonly fits: (value: unknown) => boolean;
  readonly isRequired?: boolean;
}

const isText = (value: unknown): value is string => typeof value === "string" && value !== "";
const isPem = (value: unknown): boolean => isText(value) || (value instanceof Uint8Array && value.length > 0);
const isListOf = (value: unknown, fits: Field["fits"]): boolean =>
  Array.isArray(value) && value.length > 0 && value.every(fits);

const text: Field = { shouldBe: "a non-empty string", fits: isText };
const flag: Field = { shouldBe: "true or false", fits: (value) => typeof value === "boolean" };
const pem: Field = { shouldBe: "PEM text, as a string or Buffer", fits: isPem };
const store: Field = {
  shouldBe: "an object like { file, password }",
  fits: (value) =>
    isObject(value) &&
    isText(value.file) &&
    typeof (value.password ?? "") === "string" &&
    Object.keys(value).every((name) => name === "file" || name === "password"),
};
const credential: Field = {
  shouldBe: "a non-empty string without NUL characters",
  fits: (value) => isText(value) && !value.includes("\0"),
  isRequired: true,
};

const sslFields: Readonly<Record<keyof SslOptions, Field>> = {
  ca: {
    shouldBe: `${pem.shouldBe}, or a list of them`,
    fits: (value) => isPem(value) || isListOf(value, isPem),
  },
  cert: pem,
  key: pem,
  pfx: { shouldBe: "a Buffer", fits: (value) => value instanceof Uint8Array },
  passphrase: { shouldBe: "a string", fits: (value) => typeof value === "string" },
  caFile: text,
  certFile: text,
  keyFile: text,
  keyStore: store,
  trustStore: store,
  servername: text,
  verifyHostname: flag,
  rejectUnauthorized: flag,
  protocols: {
    shouldBe: 'a list with "TLSv1.2", "TLSv1.3" or both',
    fits: (value) => isListOf(value, (one) => one === "TLSv1.2" || one === "TLSv1.3"),
  },
  cipherSuites: { shouldBe: "a list of names", fits: (value) => isListOf(value, isText) },
};

/** Options of Node's `tls.connect` that programs written for kafkajs often have. */
const replacements: Readonly<Record<string, string>> = {
  checkServerIdentity: "verifyHostname",
  minVersion: "protocols",
  maxVersion: "protocols",
  secureProtocol: "protocols",
  ciphers: "cipherSuites",
  user: "username",
};

/** Returns the problem with the object called `name`, or null. */
export function fieldProblem(
  name: string,
  given: Record<string, unknown>,
  fields: Record<string, Field>,
): string | null {
  const names = Object.keys(fields);
  for (const key of Object.keys(given)) {
    if (names.includes(key) || given[key] === undefined) continue;
    const near = names.find((one) => one === replacements[key]) ?? nearestName(key, names);
    const advice = near === null ? `valid options are ${names.join(", ")}` : `did you mean "${near}"?`;
    return `there is no option "${name}.${key}"; ${advice}`;
  }
  for (const [key, { shouldBe, fits, isRequired }] of Object.entries(fields)) {
    if (given[key] === undefined && isRequired) return `${name}.${key} is missing; it should be ${shouldBe}`;
    if (given[key] !== undefined && !fits(given[key])) return `${name}.${key} should be ${shouldBe}`;
  }
  return null;
}

function sslProblem(ssl: unknown): string | null {
  if (typeof ssl === "boolean") return null;
  if (!isObject(ssl)) return "ssl should be true, false or an object like { caFile }";
  const problem = fieldProblem("ssl", ssl, sslFields);
  if (problem !== null) return problem;
  const given = (...names: (keyof SslOptions)[]): string[] => names.filter((name) => ssl[name] !== undefined);
  const keys = given("key", "keyFile", "pfx", "keyStore");
  const chains = given("cert", "certFile", "pfx", "keyStore");
  for (const [one, other] of [given("ca", "caFile", "trustStore"), keys, chains])
    if (other !== undefined) return `ssl.${one} and ssl.${other} cannot be combined`;
  if (keys.length > chains.length)
    return `ssl.${keys[0]} needs its certificate: set ssl.cert or ssl.certFile`;
  if (chains.length > keys.length) return `ssl.${chains[0]} needs its key: set ssl.key or ssl.keyFile`;
  for (const name of ["ca", "cert", "key"]) {
    const isPath = [ssl[name]].flat().some((one) => typeof one === "string" && !one.includes("-----BEGIN"));
    if (isPath) return `ssl.${name} should be PEM text ("-----BEGIN ..."); for a path, use ssl.${name}File`;
  }
  return null;
}

/** RFC 7628, section 3.1. The key `auth` is the token's. */
export function areValidExtensions(value: unknown): boolean {
  const fits = ([key, one]: [string, unknown]): boolean =>
    /^[A-Za-z]+$/.test(key) && key !== "auth" && typeof one === "string" && /^[ -~\t\r\n]*$/.test(one);
  return isObject(value) && Object.entries(value).every(fits);
}

/** The client secret must not cross a network in plain text. */
function isSafeEndpoint(value: unknown): boolean {
  const url = typeof value === "string" ? URL.parse(value) : null;
  if (url === null || url.username !== "" || url.password !== "") return false;
  const isLocal = /^(localhost|127(\.\d+){3}|\[::1\])$/.test(url.hostname);
  return url.protocol === "https:" || (url.protocol === "http:" && isLocal);
}

const endpointFields: Readonly<Record<keyof TokenEndpointLogin, Field>> = {
  mechanism: text,
  tokenEndpoint: {
    shouldBe: "an https URL without a password in it (http is accepted only for localhost)",
    fits: isSafeEndpoint,
  },
  clientId: credential,
  clientSecret: credential,
  scope: text,
  extensions: {
    shouldBe: "an object with letters as keys and ASCII text as values",
    fits: areValidExtensions,
  },
};

function saslProblem(sasl: unknown): string | null {
  if (sasl === null) return null;
  if (!isObject(sasl)) return "sasl should be an object like { mechanism, username, password }, or null";
  if (sasl.authenticate !== undefined) {
    const authenticate: Field = { shouldBe: "a function", fits: (value) => typeof value === "function" };
    return fieldProblem("sasl", sasl, { mechanism: { ...text, isRequired: true }, authenticate });
  }
  const mechanism = typeof sasl.mechanism === "string" ? sasl.mechanism.toLowerCase() : "";
  if (!saslMechanisms.some((one) => one === mechanism))
    return `sasl.mechanism should be one of ${saslMechanisms.map((one) => `"${one}"`).join(", ")}`;
  if (mechanism !== "oauthbearer")
    return fieldProblem("sasl", sasl, { mechanism: text, username: credential, password: credential });
  if (sasl.tokenEndpoint !== undefined) return fieldProblem("sasl", sasl, endpointFields);
  if (sasl.tokenFile !== undefined)
    return fieldProblem("sasl", sasl, {
      mechanism: text,
      tokenFile: text,
      extensions: endpointFields.extensions,
    });
  const oauthBearerProvider: Field = {
    shouldBe: "a function that returns { value: token }, unless tokenEndpoint or tokenFile is set",
    fits: (value) => typeof value === "function",
    isRequired: true,
  };
  return fieldProblem("sasl", sasl, { mechanism: text, oauthBearerProvider });
}

export const sslRule: OptionRule<boolean | SslOptions> = {
  defaultValue: false,
  isSecret: true,
  problem: sslProblem,
};

export const saslRule: OptionRule<SaslOptions | null> = {
  defaultValue: null,
  isSecret: true,
  problem: saslProblem,
};
