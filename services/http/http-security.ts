// adapter: derives TLS and the logins of the monitoring port from a node's settings.
import type { Env } from "../../base/ports/env.ts";
import { FileLogins, type LoginFile } from "../../base/real/http-logins.ts";
import type { HttpSecurity } from "../../base/real/http-server.ts";
import { RefusalLog } from "../../base/refusal-log.ts";
import { protocolOf } from "../config/listeners.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { ConfigError } from "../config/setting-types.ts";
import type { NodeTls } from "../security/node-tls.ts";
import { lockedReason } from "./server.ts";

export interface MonitoringSecurity {
  readonly security: HttpSecurity;
  /** True if a port beyond loopback may answer only health checks. */
  readonly needsLogin: boolean;
  /** To be logged if the port is beyond loopback. */
  readonly exposureWarning: string | null;
}

type SecurityEnv = Pick<Env, "clock" | "log">;

function loadLogins({ values }: NodeConfig, { log }: SecurityEnv): FileLogins | null {
  const fileOf = (setting: "ottla.http.password.file" | "ottla.http.token.file"): LoginFile | null => {
    const path = values.get(setting);
    return path === null ? null : { setting, path };
  };
  const passwords = fileOf("ottla.http.password.file");
  const tokens = fileOf("ottla.http.token.file");
  if (passwords === null && tokens === null) return null;
  try {
    return new FileLogins({
      passwords,
      tokens,
      writers: null,
      onReloadFailure: (text) => log.error({}, text),
    });
  } catch (error) {
    throw new ConfigError((error as Error).message);
  }
}

function isSecured({ values, listeners }: NodeConfig): boolean {
  const names = [...listeners.map(({ name }) => name), ...(values.get("controller.listener.names") ?? [])];
  return (
    values.need("authorizer.class.name") || names.some((name) => protocolOf(values, name) !== "PLAINTEXT")
  );
}

/** Throws ConfigError. */
export function monitoringSecurity(
  config: NodeConfig,
  env: SecurityEnv,
  nodeTls: NodeTls,
): MonitoringSecurity {
  const { values } = config;
  // As with a SASL listener, the general ssl.client.auth is meant for Kafka's clients and does not apply.
  const tls = values.need("ottla.http.tls") ? nodeTls.ofListener("HTTP", { hasSasl: true }).tls : null;
  const logins = loadLogins(config, env);
  const failures = new RefusalLog(env.clock, env.log, "refused HTTP callers");
  const security: HttpSecurity = {
    tls,
    logins,
    onFailure: (remote, reason) => failures.add({ remote, reason }),
  };
  if (logins !== null && tls === null) {
    const exposureWarning =
      "HTTP passwords and tokens cross the network unencrypted; set ottla.http.tls=true";
    return { security, needsLogin: false, exposureWarning };
  }
  if (logins !== null || tls?.clientAuth === "required" || values.need("ottla.http.allow.anonymous"))
    return { security, needsLogin: false, exposureWarning: null };
  if (tls !== null || isSecured(config)) return { security, needsLogin: true, exposureWarning: lockedReason };
  const exposureWarning =
    "anyone who can reach ottla.http.listener can read topic names in /metrics and /timeline; set " +
    "ottla.http.password.file or ottla.http.token.file, or ottla.http.allow.anonymous=true to accept that";
  return { security, needsLogin: false, exposureWarning };
}
