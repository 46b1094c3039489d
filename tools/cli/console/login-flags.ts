// Decides which login of `ottla console` goes where. There are three, for the brokers, for their
// HTTP listeners and for a Connect worker, and none is ever sent to the servers of another.
import { dirname, join, resolve } from "node:path";
import type { HttpAccess } from "../../../base/real/http-client.ts";
import type { WorkerTarget } from "../../../connect/rest/worker-client.ts";
import { workerOf } from "../connect/worker-client.ts";
import { readCluster } from "../launch/cluster-folder.ts";
import type { ConnectionFlags } from "../options/connection.ts";
import { type HttpFlags, httpAccessOf } from "../options/http-access.ts";
import { type SecurityFlags, securityArguments } from "../options/security-flags.ts";
import { progress } from "../output/print.ts";
import { UsageError } from "../usage-error.ts";

export interface WorkerFlags {
  connect?: string;
  connectUser?: string;
  connectPasswordFile?: string;
  connectTokenFile?: string;
  connectCa?: string;
  connectCert?: string;
  connectKey?: string;
}

/** The commands that the pages show are pasted into a shell in some other folder. */
export function withAbsolutePaths<Flags extends SecurityFlags>(flags: Flags): Flags {
  const keys = ["commandConfig", "tlsCa", "tlsCert", "tlsKey", "passwordFile", "tokenFile"] as const;
  const paths = keys.flatMap((key) => (flags[key] ? [[key, resolve(flags[key])]] : []));
  return { ...flags, ...Object.fromEntries(paths) };
}

/**
 * The connection to the dev cluster in `data`. On a secured one, the folder's login is the admin's. Any
 * connection flag replaces it as a whole, and then `isAdmin` is false: the console must not use the folder
 * to do what that login could not.
 */
export function devLogin(data: string, flags: SecurityFlags): { flags: ConnectionFlags; isAdmin: boolean } {
  const { bootstrap, commandConfig } = readCluster(data);
  if (commandConfig === undefined) return { flags: { ...flags, bootstrap }, isAdmin: true };
  const namesAdmin = flags.commandConfig && resolve(flags.commandConfig) === resolve(commandConfig);
  if (securityArguments(namesAdmin ? { ...flags, commandConfig: undefined } : flags).length === 0)
    return { flags: { commandConfig, bootstrap }, isAdmin: true };
  if (namesAdmin)
    throw new UsageError(`${commandConfig} is the admin's login; give it without other TLS and login flags`);
  const tlsCa = flags.tlsCa || (flags.commandConfig ? undefined : join(dirname(commandConfig), "ca.pem"));
  return { flags: { ...flags, tlsCa, bootstrap }, isAdmin: false };
}

/** Without --http the ports are guessed, and whatever listens there must not get a password. */
export async function listenerAccess(flags: HttpFlags & { http?: readonly string[] }): Promise<HttpAccess> {
  const access = await httpAccessOf(flags);
  if (access.authorization === null || flags.http !== undefined) return access;
  progress("warning: the login in OTTLA_HTTP_* is not used, because --http names no listeners");
  return { ...access, authorization: null };
}

/** `words` are the flags with which `ottla connect` reaches the same worker. */
export async function workerLogin(flags: WorkerFlags): Promise<(WorkerTarget & { words: string[] }) | null> {
  if (flags.connect === undefined) return null;
  const table = [
    ["httpPasswordFile", "--http-password-file", flags.connectPasswordFile],
    ["httpTokenFile", "--http-token-file", flags.connectTokenFile],
    ["httpCa", "--http-ca", flags.connectCa],
    ["httpCert", "--http-cert", flags.connectCert],
    ["httpKey", "--http-key", flags.connectKey],
  ] as const;
  const files = table.flatMap(([key, flag, path]) => (path ? [{ key, flag, path: resolve(path) }] : []));
  const user = flags.connectUser;
  const login: HttpFlags = Object.fromEntries(files.map(({ key, path }) => [key, path]));
  // Visitors see the URL, and a query could hold a secret.
  if (/[?#]/.test(flags.connect)) throw new UsageError("--connect should be a URL without a query");
  const worker = await workerOf({ ...login, ...(user && { httpUser: user }), url: flags.connect }, "connect");
  const words = [...(user ? ["--http-user", user] : []), ...files.flatMap(({ flag, path }) => [flag, path])];
  return { ...worker, words: ["--url", worker.url, ...words] };
}
