// The flags with which a command logs in to HTTP ports: a Connect worker's, or the brokers'.
import { readFileSync } from "node:fs";
import { type Command, InvalidArgumentError, Option } from "commander";
import type { ClientTls } from "../../../base/ports/tls.ts";
import { type HttpAccess, HttpAccessError } from "../../../base/real/http-client.ts";
import { basicAuthorization } from "../../../base/text.ts";
import { TlsError } from "../../../base/tls-error.ts";
import { UsageError } from "../usage-error.ts";

export interface HttpFlags {
  httpUser?: string;
  httpPasswordFile?: string;
  httpTokenFile?: string;
  httpCa?: string;
  httpCert?: string;
  httpKey?: string;
}

export function withHttpAccess(command: Command): Command {
  const options = [
    new Option("--http-user <name>", "user for Basic authentication").env("OTTLA_HTTP_USER"),
    new Option("--http-password-file <file>", "file with that user's password (or set OTTLA_HTTP_PASSWORD)"),
    new Option("--http-token-file <file>", "file with a bearer token (or set OTTLA_HTTP_TOKEN)"),
    new Option("--http-ca <file>", "use HTTPS, and trust the CA in this PEM file").env("OTTLA_HTTP_CA"),
    new Option("--http-cert <file>", "PEM client certificate for HTTPS").env("OTTLA_HTTP_CERT"),
    new Option("--http-key <file>", "that certificate's PEM key").env("OTTLA_HTTP_KEY"),
  ];
  for (const option of options) command.addOption(option.helpGroup("HTTP access:"));
  return command;
}

export function httpListenersOption(): Option {
  const about = "the brokers' HTTP listeners (ottla.http.listener; default: each client port + 2)";
  return new Option("--http <host:port,...>", about).argParser(httpAddresses);
}

function httpAddresses(text: string): string[] {
  const all = text.split(",").map((address) => address.trim().replace(/^http:\/\//, ""));
  for (const address of all)
    if (!/^\S+:\d{1,5}$/.test(address))
      throw new InvalidArgumentError(`"${address}" should be HOST:PORT, such as 127.0.0.1:9094.`);
  return all;
}

export function readSecret(flag: string, path: string): string {
  try {
    return readFileSync(path, "utf8").replace(/\r?\n$/, "");
  } catch (error) {
    throw new UsageError(`${flag} ${path} cannot be read: ${(error as Error).message}`);
  }
}

function bearer(token: string, source: string): string {
  // An invalid header value would be quoted in the error of the request.
  if (!/^[!-~]+$/.test(token)) throw new UsageError(`${source} should hold one token, without spaces`);
  return `Bearer ${token}`;
}

/** How the flags and variables are named: --http-user and OTTLA_HTTP_TOKEN, or --connect-user and so on. */
export type LoginPrefix = "http" | "connect";

function authorizationOf(flags: HttpFlags, prefix: LoginPrefix): string | null {
  const { httpUser: user, httpPasswordFile: passwordFile, httpTokenFile: tokenFile } = flags;
  const flag = `--${prefix}`;
  const variable = `OTTLA_${prefix.toUpperCase()}`;
  if (tokenFile !== undefined) {
    if (passwordFile !== undefined)
      throw new UsageError(`${flag}-token-file and ${flag}-password-file cannot be combined`);
    return bearer(readSecret(`${flag}-token-file`, tokenFile).trim(), tokenFile);
  }
  if (!user) {
    if (passwordFile !== undefined) throw new UsageError(`${flag}-password-file requires ${flag}-user`);
    const token = process.env[`${variable}_TOKEN`]?.trim();
    return token ? bearer(token, `${variable}_TOKEN`) : null;
  }
  const password =
    passwordFile === undefined
      ? process.env[`${variable}_PASSWORD`]
      : readSecret(`${flag}-password-file`, passwordFile);
  if (!password) throw new UsageError(`${flag}-user requires ${flag}-password-file or ${variable}_PASSWORD`);
  return basicAuthorization(user, password);
}

async function tlsOf(
  { httpCa, httpCert, httpKey }: HttpFlags,
  prefix: LoginPrefix,
): Promise<ClientTls | null> {
  if (!httpCa && !httpCert && !httpKey) return null;
  if (!httpCert !== !httpKey)
    throw new UsageError(`--${prefix}-cert and --${prefix}-key are needed together`);
  const { loadTlsSource } = await import("../../../base/real/tls/source.ts");
  try {
    const source = loadTlsSource({
      ...(httpCa && { trust: [{ name: `--${prefix}-ca`, path: httpCa }] }),
      ...(httpCert && { certificate: { name: `--${prefix}-cert`, path: httpCert } }),
      ...(httpKey && { key: { name: `--${prefix}-key`, path: httpKey } }),
    });
    return { source, verify: "full" };
  } catch (error) {
    throw new UsageError((error as Error).message);
  }
}

/** Throws UsageError. */
export async function httpAccessOf(flags: HttpFlags, prefix: LoginPrefix = "http"): Promise<HttpAccess> {
  return { authorization: authorizationOf(flags, prefix), tls: await tlsOf(flags, prefix) };
}

export const loginAdvice = "log in with --http-user and --http-password-file, or with --http-token-file";

/** The message for a failure that other flags could cure. Null for any other error. */
export function accessProblem(error: unknown): string | null {
  if (error instanceof TlsError) return `${error.message}; for this command, see --http-ca and --http-cert`;
  if (!(error instanceof HttpAccessError)) return null;
  const advice = { 400: "; name its CA with --http-ca", 401: `; ${loginAdvice}` }[error.status] ?? "";
  return error.message + advice;
}
