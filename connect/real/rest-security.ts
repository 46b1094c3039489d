// adapter: loads the certificates and logins of the REST API, and decides whether it may listen without them.
import type { ClientEnv } from "../../base/ports/env.ts";
import type { ClientTls } from "../../base/ports/tls.ts";
import { FileLogins } from "../../base/real/http-logins.ts";
import { type HttpSecurity, serverTlsOf } from "../../base/real/http-server.ts";
import { RefusalLog } from "../../base/refusal-log.ts";
import { clientTlsOf } from "../../client/shells.ts";
import { hasLogins, isWorkerSecurityKey } from "../config/rest-settings.ts";
import type { WorkerSettings } from "../config/worker-settings.ts";
import { ConfigError, fullMessage } from "../errors.ts";

export interface RestSecurity extends HttpSecurity {
  readonly logins: FileLogins | null;
  /** For requests to other workers. */
  readonly forwardTls: ClientTls | null;
}

function loadLogins({ rest }: WorkerSettings, { log }: ClientEnv): FileLogins | null {
  const { passwordFile, tokenFile, writers } = rest;
  if (passwordFile === null && tokenFile === null) return null;
  try {
    return new FileLogins({
      passwords: passwordFile === null ? null : { setting: "rest.password.file", path: passwordFile },
      tokens: tokenFile === null ? null : { setting: "rest.token.file", path: tokenFile },
      writers,
      onReloadFailure: (message) => log.error({}, message),
    });
  } catch (error) {
    throw new ConfigError(fullMessage(error));
  }
}

function loadTls({ rest }: WorkerSettings, env: ClientEnv): ClientTls | null {
  try {
    return clientTlsOf(env, rest.ssl ?? false);
  } catch (error) {
    throw new ConfigError(`the https listener cannot start: ${fullMessage(error)}`, "listeners");
  }
}

/** Throws ConfigError. */
export function loadRestSecurity(settings: WorkerSettings, env: ClientEnv): RestSecurity {
  const forwardTls = loadTls(settings, env);
  const failures = new RefusalLog(env.clock, env.log, "the REST API refused a caller");
  return {
    tls: forwardTls && serverTlsOf(forwardTls, settings.rest.clientAuth),
    logins: loadLogins(settings, env),
    onFailure: (remote, reason) => failures.add({ remote, reason }),
    forwardTls,
  };
}

/**
 * Returns the warnings for a REST API that listens beyond loopback. Throws ConfigError if it would let anyone
 * act with the credentials of a secured worker.
 */
export function exposureWarnings({ rest, connection, config, allowedFiles }: WorkerSettings): string[] {
  const files =
    "can read and write this machine's files through a connector. Set files.allowed to restrict that.";
  const ofFiles = (who: string): string[] =>
    allowedFiles.length === 0 && !hasLogins(config) ? [`${who} ${files}`] : [];
  if (hasLogins(config) || rest.clientAuth === "required") {
    const plain = "The REST API's passwords and tokens cross the network unencrypted. Use an https listener.";
    return [...(rest.ssl === null ? [plain] : []), ...ofFiles("Every writer of the REST API")];
  }
  const remedy = "Set rest.password.file or rest.token.file";
  const isSecured =
    Boolean(rest.ssl ?? (connection.ssl || connection.sasl)) ||
    Object.entries(config).some(
      ([key, value]) => isWorkerSecurityKey(key) && !/^(plaintext)?$/i.test(value.trim()),
    );
  if (isSecured && !rest.allowsAnonymous) {
    const problem = "This worker uses TLS or SASL, but anyone on the network could use its REST API.";
    throw new ConfigError(`${problem} ${remedy}, or else rest.allow.anonymous=true.`, "listeners");
  }
  const open = `The REST API has no logins: anyone who can reach it can read and write topics. ${remedy}.`;
  return [...(rest.allowsAnonymous ? [] : [open]), ...ofFiles("Anyone who can reach the REST API")];
}
