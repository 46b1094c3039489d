// The TLS parameters of the PostgreSQL, MySQL and MariaDB JDBC drivers, translated to one form.
import { ConfigError } from "../../errors.ts";

const postgresModes = ["disable", "allow", "prefer", "require", "verify-ca", "verify-full"] as const;

/** PostgreSQL's `sslmode`. The other drivers' modes are among these. */
export type TlsMode = (typeof postgresModes)[number];

const versions = ["TLSv1.2", "TLSv1.3"] as const;

export interface TlsSettings {
  readonly mode: TlsMode;
  /** The trusted CAs: a file, or the certificates themselves in PEM. Null: those that Node trusts. */
  readonly ca: string | null;
  /** The files of the client certificate and its private key. */
  readonly cert: string | null;
  readonly key: string | null;
  readonly keyPassword: string | null;
  /** The allowed protocol versions, in ascending order. */
  readonly versions: readonly (typeof versions)[number][];
  /** About parameters that have no effect in this mode. */
  readonly warnings: readonly string[];
}

/** Looks up a parameter of the URL. */
export type Parameter = (name: string) => string | undefined;

const defaults = { ca: null, cert: null, key: null, keyPassword: null, versions, warnings: [] };

export const isPem = (text: string): boolean => text.includes("-----BEGIN ");

export const verifiesServer = (mode: TlsMode): boolean => mode === "verify-ca" || mode === "verify-full";

export function tlsFiles({ ca, cert, key }: TlsSettings): string[] {
  return [ca === null || isPem(ca) ? null : ca, cert, key].filter((file) => file !== null);
}

/** A boolean parameter. A name without a value means true. Throws ConfigError. */
export function booleanOf(parameter: Parameter, name: string): boolean | undefined {
  const value = parameter(name)?.toLowerCase();
  if (value === undefined) return undefined;
  if (["", "true", "yes", "1"].includes(value)) return true;
  if (["false", "no", "0"].includes(value)) return false;
  throw new ConfigError(`${name} must be true or false`, "connection.url");
}

function unusedCa(name: string, remedy: string): string {
  return `${name} has no effect, because the server's certificate is not verified. Set ${remedy}.`;
}

type PostgresTlsName = "ssl" | `ssl${"mode" | "rootcert" | "cert" | "key" | "password" | "factory"}`;
type PostgresTlsParameters = { readonly [Name in PostgresTlsName]?: string | null | undefined };

const nonValidatingFactory = "org.postgresql.ssl.NonValidatingFactory";

/**
 * Reads pgJDBC's parameters. `prefix` is for Debezium's options of the same names, such as
 * `database.sslmode`. Throws ConfigError.
 */
export function postgresTls(given: PostgresTlsParameters, prefix = ""): TlsSettings {
  const refusal = (name: string, text: string): ConfigError =>
    new ConfigError(`${prefix}${name} ${text}`, prefix === "" ? "connection.url" : prefix + name);
  const factory = given.sslfactory || null;
  const hasSsl = booleanOf(() => given.ssl ?? undefined, "ssl") === true;
  const implied = !hasSsl ? "prefer" : factory === nonValidatingFactory ? "require" : "verify-full";
  const mode = postgresModes.find((name) => name === (given.sslmode?.trim().toLowerCase() || implied));
  if (mode === undefined) throw refusal("sslmode", `must be one of ${postgresModes.join(", ")}`);
  if (factory !== null && (factory !== nonValidatingFactory || verifiesServer(mode))) {
    throw refusal("sslfactory", `names a Java class. Use ${prefix}sslmode and ${prefix}sslrootcert instead.`);
  }
  const ca = given.sslrootcert || null;
  const cert = given.sslcert || null;
  const key = given.sslkey || null;
  if (key !== null && /\.(p12|pfx)$/i.test(key)) {
    throw refusal("sslkey", "is a PKCS #12 key store. Export the certificate and the key to PEM files.");
  }
  if (cert !== null && key === null) throw refusal("sslcert", `requires ${prefix}sslkey`);
  if (key !== null && cert === null) throw refusal("sslkey", `requires ${prefix}sslcert`);
  const warnings =
    ca === null || verifiesServer(mode)
      ? []
      : [unusedCa(`${prefix}sslrootcert`, `${prefix}sslmode to verify-ca or verify-full`)];
  return { ...defaults, mode, ca, cert, key, keyPassword: given.sslpassword ?? null, warnings };
}

/** The values of `sslMode`: Connector/J's, then MariaDB's. */
const mysqlModes = new Map<string, TlsMode>([
  ["disabled", "disable"],
  ["preferred", "prefer"],
  ["required", "require"],
  ["verify_ca", "verify-ca"],
  ["verify_identity", "verify-full"],
  ["disable", "disable"],
  ["false", "disable"],
  ["trust", "require"],
  ["verify-ca", "verify-ca"],
  ["verify-full", "verify-full"],
  ["verify_full", "verify-full"],
  ["true", "verify-full"],
]);

/** The mode that the boolean parameters imply. In both drivers `sslMode` overrides them. */
function legacyMode(parameter: Parameter, isMariadb: boolean): TlsMode {
  const [uses, requires, verifies, trusts, skipsHost] = [
    "useSSL",
    "requireSSL",
    "verifyServerCertificate",
    "trustServerCertificate",
    "disableSslHostnameVerification",
  ].map((name) => booleanOf(parameter, name));
  if (uses === false) return "disable";
  if (isMariadb && uses) return trusts ? "require" : skipsHost ? "verify-ca" : "verify-full";
  if (verifies) return "verify-ca";
  // Connector/J reads a lone useSSL=true as PREFERRED, but whoever sets it does not want plain text.
  if (uses || requires) return trusts === false ? "verify-ca" : "require";
  return isMariadb ? "disable" : "prefer";
}

/** Reads the parameters of MySQL's and MariaDB's Connector/J. Throws ConfigError. */
export function mysqlTls(parameter: Parameter, isMariadb: boolean): TlsSettings {
  const legacy = legacyMode(parameter, isMariadb);
  const named = parameter("sslMode");
  const mode = named === undefined ? legacy : mysqlModes.get(named.toLowerCase());
  if (mode === undefined) {
    const known = isMariadb
      ? "disable, trust, verify-ca, verify-full"
      : "DISABLED, PREFERRED, REQUIRED, VERIFY_CA, VERIFY_IDENTITY";
    throw new ConfigError(`sslMode must be one of ${known}`, "connection.url");
  }
  const ca = parameter("serverSslCert") || null;
  if (ca?.startsWith("classpath:")) {
    throw new ConfigError("serverSslCert refers to Java's class path; name a file instead", "connection.url");
  }
  const [listed] = ["tlsVersions", "enabledTLSProtocols", "enabledSslProtocolSuites"].flatMap(
    (name) => parameter(name) ?? [],
  );
  const allowed = versions.filter((version) => listed?.includes(version) ?? true);
  if (allowed.length === 0) {
    throw new ConfigError(`the TLS versions must include ${versions.join(" or ")}`, "connection.url");
  }
  const remedy = `sslMode to ${isMariadb ? "verify-ca or verify-full" : "VERIFY_CA or VERIFY_IDENTITY"}`;
  const warnings = ca === null || verifiesServer(mode) ? [] : [unusedCa("serverSslCert", remedy)];
  return { ...defaults, mode, ca, versions: allowed, warnings };
}
