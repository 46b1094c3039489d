// The flags and variables with which a command uses TLS and logs in. A properties file is read
// first, and flags override it. No flag takes a secret, because other users can see a command line.
import { readFileSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { type Command, Option } from "commander";
import { parseProperties } from "../../../base/formats/properties.ts";
import { connectionFromProperties } from "../../../client/options/client-properties.ts";
import type { ConnectionConfig } from "../../../client/options/connection-options.ts";
import type { PasswordLogin, SaslOptions, SslOptions } from "../../../client/options/security-options.ts";
import { progress } from "../output/print.ts";
import { visible } from "../output/visible.ts";
import { UsageError } from "../usage-error.ts";

export interface SecurityFlags {
  commandConfig?: string | undefined;
  tls?: boolean | undefined;
  tlsCa?: string | undefined;
  tlsCert?: string | undefined;
  tlsKey?: string | undefined;
  user?: string | undefined;
  passwordFile?: string | undefined;
  saslMechanism?: string | undefined;
  tokenFile?: string | undefined;
}

const passwordMechanisms = ["scram-sha-512", "scram-sha-256", "plain"] as const;

/** Each flag also has a variable: OTTLA_TLS_CA for --tls-ca. */
const flagTable: readonly (readonly [keyof SecurityFlags, string, string])[] = [
  ["commandConfig", "--command-config <file>", "a client.properties file, as for Kafka's tools or kcat"],
  ["tls", "--tls", "connect with TLS (implied by the other --tls flags)"],
  ["tlsCa", "--tls-ca <file>", "certificates to trust instead of the public authorities"],
  ["tlsCert", "--tls-cert <file>", "client certificate, for mutual TLS"],
  ["tlsKey", "--tls-key <file>", "private key of the client certificate"],
  ["user", "--user <name>", "log in as this user, with the password in OTTLA_PASSWORD or --password-file"],
  ["passwordFile", "--password-file <file>", "file with the password of --user"],
  ["saslMechanism", "--sasl-mechanism <name>", "scram-sha-512 (default), scram-sha-256 or plain"],
  ["tokenFile", "--token-file <file>", "log in with the OAuth token in this file"],
];

export function addSecurityFlags(command: Command): Command {
  for (const [, flag, description] of flagTable) {
    const option = new Option(flag, description).helpGroup("TLS and login:");
    command.addOption(option.env(`OTTLA_${option.name().toUpperCase().replaceAll("-", "_")}`));
  }
  // Commander sets a switch whenever its variable exists.
  return command.hook("preAction", () => {
    const isOff = /^(|0|false|no)$/i.test(process.env.OTTLA_TLS ?? "");
    if (isOff && command.getOptionValueSource("tls") === "env") command.setOptionValue("tls", undefined);
  });
}

/** The flags as arguments. They hold no secrets. */
export function securityArguments(flags: SecurityFlags): string[] {
  return flagTable.flatMap(([key, flag]) => {
    const value = flags[key];
    if (!value) return [];
    return value === true ? [flag] : [flag.split(" ")[0]!, value];
  });
}

/** The connection options that the flags and their properties file set. Throws UsageError. */
export function securityOf(flags: SecurityFlags): Partial<ConnectionConfig> {
  const fromFile = flags.commandConfig ? readCommandConfig("--command-config", flags.commandConfig) : {};
  const ssl = sslOf(flags, typeof fromFile.ssl === "object" ? fromFile.ssl : {});
  const sasl = saslOf(flags, fromFile.sasl ?? null);
  return { ...fromFile, ...(ssl && { ssl }), ...(sasl && { sasl }) };
}

const warned = new Set<string>();

/** A command reads its properties file several times. */
function warnOnce(text: string): void {
  if (!warned.has(text)) progress(`warning: ${visible(text)}`);
  warned.add(text);
}

/** Paths in the file are relative to its folder. `fill` may replace variables in its values. */
export function readCommandConfig(
  flag: string,
  path: string,
  fill: (value: string) => string = String,
): Partial<ConnectionConfig> {
  const text = readText(flag, path);
  try {
    const properties = new Map(parseProperties(text).map(({ name, value }) => [name, fill(value)]));
    checkIsProperties(properties);
    return connectionFromProperties(
      properties,
      (file) => resolve(dirname(path), file),
      (text) => warnOnce(`${path}: ${text}`),
    );
  } catch (error) {
    throw new UsageError(`${path}: ${(error as Error).message}`);
  }
}

/** Almost any text parses as properties, also JSON, a certificate or a password. The error quotes nothing. */
function checkIsProperties(properties: ReadonlyMap<string, string>): void {
  const [first] = properties.keys();
  if (first === undefined) return;
  const hasSetting = [...properties].some(([name, value]) => value !== "" || name.includes("."));
  if (/^[A-Za-z][\w.-]*$/.test(first) && hasSetting) return;
  throw new Error("this is not a properties file; name one with name=value lines, such as client.properties");
}

function sslOf({ tls, tlsCa, tlsCert, tlsKey }: SecurityFlags, fromFile: SslOptions): SslOptions | null {
  if (!tls && !tlsCa && !tlsCert && !tlsKey) return null;
  if (!tlsCert !== !tlsKey) throw new UsageError("--tls-cert and --tls-key belong together; give both");
  const none = undefined;
  return {
    ...fromFile,
    ...(tlsCa && { ca: none, trustStore: none, caFile: tlsCa }),
    ...(tlsCert && { cert: none, key: none, keyStore: none, certFile: tlsCert, keyFile: tlsKey }),
  };
}

function saslOf(flags: SecurityFlags, fromFile: SaslOptions | null): SaslOptions | null {
  const { user, passwordFile, saslMechanism, tokenFile } = flags;
  if (tokenFile) {
    if (user) throw new UsageError("--user and --token-file cannot be combined");
    const value = readSecret("--token-file", tokenFile);
    if (!pipeContents.has(tokenFile)) return { mechanism: "oauthbearer", tokenFile };
    return { mechanism: "oauthbearer", oauthBearerProvider: () => ({ value }) };
  }
  if (!user && !passwordFile && !saslMechanism) return null;
  const base: Partial<PasswordLogin> = fromFile !== null && "username" in fromFile ? fromFile : {};
  const username = user || base.username;
  if (!username)
    throw new UsageError(`${passwordFile ? "--password-file" : "--sasl-mechanism"} needs --user`);
  const name = saslMechanism?.toLowerCase() || base.mechanism || passwordMechanisms[0];
  const mechanism = passwordMechanisms.find((one) => one === name);
  if (mechanism === undefined) {
    const names = passwordMechanisms.join(", ");
    throw new UsageError(`--sasl-mechanism should be one of ${names}; for OAUTHBEARER, use --token-file`);
  }
  const password = passwordFile
    ? readSecret("--password-file", passwordFile)
    : (user && process.env.OTTLA_PASSWORD) || (username === base.username && base.password);
  if (!password) throw new UsageError("--user needs a password: set OTTLA_PASSWORD, or give --password-file");
  return { mechanism, username, password };
}

function readSecret(flag: string, path: string): string {
  // The path is not shown, in case the secret itself was given by mistake.
  const secret = readText(flag, path, "the file").replace(/\r?\n$/, "");
  if (secret === "") throw new UsageError(`${flag}: the file is empty`);
  return secret;
}

/** A pipe, as in `--password-file <(pass show kafka)`, can be read only once. */
const pipeContents = new Map<string, string>();

function readText(flag: string, path: string, shownAs: string = path): string {
  try {
    const text = pipeContents.get(path) ?? readFileSync(path, "utf8");
    if (!statSync(path).isFile()) pipeContents.set(path, text);
    return text;
  } catch (error) {
    throw new UsageError(`${flag}: cannot read ${shownAs} (${(error as NodeJS.ErrnoException).code})`);
  }
}
