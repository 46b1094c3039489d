// JDBC URLs. Every parameter is honoured, refused if it concerns security, or reported in a warning.
// Messages never quote the URL or a parameter's value, because either may contain a password.
import { hostText, percentDecoded } from "../../../base/text.ts";
import { ConfigError, orElse } from "../../errors.ts";
import {
  booleanOf,
  mysqlTls,
  type Parameter,
  postgresTls,
  type TlsSettings,
  tlsFiles,
} from "./tls-settings.ts";

export type Dialect = "postgresql" | "mysql" | "sqlite";

export interface ServerAddress {
  /** An IPv6 address has no brackets. */
  readonly host: string;
  readonly port: number;
  readonly database: string;
  readonly user: string | null;
  readonly password: string | null;
  readonly tls: TlsSettings;
}

export interface PostgresAddress extends ServerAddress {
  readonly dialect: "postgresql";
  readonly connectTimeoutMs: number;
  readonly searchPath: string | null;
  readonly applicationName: string | null;
  /** Command-line options for the server, such as `-c statement_timeout=5s`. */
  readonly serverOptions: string | null;
}

export interface MysqlAddress extends ServerAddress {
  readonly dialect: "mysql";
  readonly connectTimeoutMs: number;
  /** Whether a login without TLS may ask the server for its RSA key. */
  readonly retrievesPublicKey: boolean;
  readonly publicKeyFile: string | null;
  readonly readsZeroDatesAsNull: boolean;
}

export interface SqliteAddress {
  readonly dialect: "sqlite";
  readonly file: string;
}

type Address = PostgresAddress | MysqlAddress | SqliteAddress;

export type DatabaseAddress = Address & { readonly warnings: readonly string[] };

export const defaultConnectTimeoutMs = 10_000;

const invalid = (text: string): ConfigError => new ConfigError(`connection.url ${text}`, "connection.url");

/** Parameters about authentication, encryption, or the route to the server. */
const securityWords = [
  /ssl|tls|cert|store|cipher|crypt|key$|binding/i,
  /auth|gss|kerberos|jaas|sspi|spnego|principal|passw|credential/i,
  /socketfactory|socks|proxy|pipe$|localsocket|unixsocket/i,
];

const keyStoreRemedy =
  ". Java key stores cannot be read; name the CA's PEM file in sslrootcert or serverSslCert.";

/** Parameters that describe what the connectors do anyway. */
const harmlessParameters = [
  /^(useUnicode=true|characterEncoding=utf-?8(mb4)?|(serverTimezone|connectionTimeZone)=UTC)$/i,
  /^(tinyInt1isBit|allowMultiQueries|allowLoadLocalInfile)=false$/i,
  /^(stringtype=unspecified|tcpKeepAlive=true|gssEncMode=(disable|allow)|channelBinding=disable)$/i,
];

/** Splits at the first separator. */
function cut(text: string, separator: string): [string, string | null] {
  const at = text.indexOf(separator);
  return at < 0 ? [text, null] : [text.slice(0, at), text.slice(at + 1)];
}

/** Throws ConfigError. */
export function parseJdbcUrl(url: string): DatabaseAddress {
  const [location, query] = cut(url.trim().replace(/^jdbc:/i, ""), "?");
  const [head, rest] = cut(location, ":");
  const scheme = head.toLowerCase();
  const unread = new Map<string, { readonly name: string; readonly value: string }>();
  for (const pair of query?.split("&").filter((item) => item !== "") ?? []) {
    const [name, raw] = cut(pair, "=");
    // MariaDB's driver takes values literally.
    const value = scheme === "mariadb" ? (raw ?? "") : percentDecoded((raw ?? "").replaceAll("+", " "));
    unread.set(name.toLowerCase(), { name, value });
  }
  const all = new Map(unread);
  const parameter: Parameter = (name) => {
    unread.delete(name.toLowerCase());
    return all.get(name.toLowerCase())?.value;
  };
  const address = addressOf(scheme, rest ?? "", parameter);
  const warnings = address.dialect === "sqlite" ? [] : [...address.tls.warnings];
  for (const { name, value } of unread.values()) {
    if (harmlessParameters.some((pattern) => pattern.test(`${name}=${value}`))) continue;
    const what = /^[\w.-]{1,64}$/.test(name) ? `the parameter ${name}` : "a parameter with an invalid name";
    if (securityWords.some((pattern) => pattern.test(name))) {
      throw invalid(`has ${what}, which cannot be honoured${/store/i.test(name) ? keyStoreRemedy : ""}`);
    }
    warnings.push(`connection.url has ${what}, which has no effect.`);
  }
  return { ...address, warnings };
}

function addressOf(scheme: string, rest: string, parameter: Parameter): Address {
  if (scheme === "postgresql" || scheme === "postgres") return postgresAddress(rest, parameter);
  if (scheme === "mysql" || scheme === "mariadb") return mysqlAddress(rest, parameter, scheme === "mariadb");
  if (scheme === "sqlite") return { dialect: "sqlite", file: sqliteFile(rest) };
  const found = /^\w{1,20}$/.test(scheme) ? `, not ${scheme}` : "";
  throw invalid(`must start with jdbc:postgresql:, jdbc:mysql:, jdbc:mariadb: or jdbc:sqlite:${found}`);
}

/** Resolves a `file:` URI here, so that `files.allowed` sees the path that is opened. */
function sqliteFile(rest: string): string {
  const file = rest.startsWith("file:")
    ? percentDecoded(rest.replace(/^file:(\/\/(localhost)?(?=\/))?/, ""))
    : rest;
  if (file === "" || file.startsWith("file:")) throw invalid("must name a file, as in jdbc:sqlite:shop.db");
  return file;
}

function serverOf(rest: string, defaultPort: number, parameter: Parameter): Omit<ServerAddress, "tls"> {
  // pgJDBC has the short form jdbc:postgresql:shop for localhost.
  const [authority, path] = rest.startsWith("//") ? cut(rest.slice(2), "/") : ["", rest];
  const at = authority.lastIndexOf("@");
  const hostAndPort = authority.slice(at + 1);
  if (hostAndPort.includes(",") || path?.includes("://")) {
    throw invalid("is for failover between several hosts, which is not supported. Name one host.");
  }
  const found = /^(?:\[([\da-f:.]+(?:%\w+)?)\]|([\p{L}\p{N}_.-]*))(?::(\d{0,5}))?$/iu.exec(hostAndPort);
  const port = found?.[3] ? Number(found[3]) : defaultPort;
  // An @ after the slash is most likely the end of a password that contains a slash.
  if (found === null || port < 1 || port > 65_535 || /@.*\//.test(path ?? "")) {
    throw invalid("is not valid. It should look like jdbc:postgresql://HOST:PORT/DATABASE");
  }
  if (!path) throw invalid("has no database name after the host");
  // Messages name the database, so it must not swallow a password.
  if (/[&;]\s*\w+=/.test(path)) throw invalid("has parameters, which must follow a question mark");
  const [user, password] = at < 0 ? [null, null] : cut(authority.slice(0, at), ":");
  return {
    host: found[1] ?? (found[2] || "127.0.0.1"),
    port,
    database: percentDecoded(path),
    user: parameter("user") ?? (user === null ? null : percentDecoded(user)),
    password: parameter("password") ?? (password === null ? null : percentDecoded(password)),
  };
}

function connectTimeoutMs(parameter: Parameter, unitMs: number): number {
  const value = parameter("connectTimeout") ?? "0";
  if (!/^\d{1,6}$/.test(value)) throw invalid("has a connectTimeout that is not a number below 1000000");
  return Number(value) * unitMs || defaultConnectTimeoutMs;
}

function postgresAddress(rest: string, parameter: Parameter): PostgresAddress {
  const names = ["ssl", "sslmode", "sslrootcert", "sslcert", "sslkey", "sslpassword", "sslfactory"];
  return {
    dialect: "postgresql",
    ...serverOf(rest, 5_432, parameter),
    tls: postgresTls(Object.fromEntries(names.map((name) => [name, parameter(name)]))),
    connectTimeoutMs: connectTimeoutMs(parameter, 1_000),
    searchPath: parameter("currentSchema") || null,
    applicationName: parameter("ApplicationName") || null,
    serverOptions: parameter("options") || null,
  };
}

function mysqlAddress(rest: string, parameter: Parameter, isMariadb: boolean): MysqlAddress {
  const tls = mysqlTls(parameter, isMariadb);
  const zeroDates = parameter("zeroDateTimeBehavior")?.replaceAll("_", "").toLowerCase() ?? "exception";
  if (zeroDates !== "exception" && zeroDates !== "converttonull") {
    throw invalid("has a zeroDateTimeBehavior other than EXCEPTION and CONVERT_TO_NULL");
  }
  return {
    dialect: "mysql",
    ...serverOf(rest, 3_306, parameter),
    tls,
    connectTimeoutMs: connectTimeoutMs(parameter, 1),
    // PREFERRED accepts any certificate, so accepting any RSA key gives an attacker nothing more.
    retrievesPublicKey: booleanOf(parameter, "allowPublicKeyRetrieval") ?? tls.mode === "prefer",
    publicKeyFile: parameter("serverRsaPublicKeyFile") || null,
    readsZeroDatesAsNull: zeroDates === "converttonull",
  };
}

/** The files on the worker that a URL names. */
export function filesOf(address: DatabaseAddress): string[] {
  if (address.dialect === "sqlite") return address.file === ":memory:" ? [] : [address.file];
  const key = address.dialect === "mysql" ? address.publicKeyFile : null;
  return [...tlsFiles(address.tls), ...(key === null ? [] : [key])];
}

/** Names the database in messages, without credentials. */
export function placeOf(address: DatabaseAddress): string {
  if (address.dialect === "sqlite") return address.file;
  const { dialect, host, port, database } = address;
  return `${dialect}://${hostText(host)}:${port}/${database}`;
}

/** `host:port`, or the file of a SQLite database. Empty for an invalid URL. */
export function serverText(url: string): string {
  const address = orElse(() => parseJdbcUrl(url), null);
  if (address === null) return "";
  return address.dialect === "sqlite" ? address.file : `${address.host}:${address.port}`;
}
