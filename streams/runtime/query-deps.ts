// adapter: the query port of an instance and its requests to other instances, with the application's token
// and certificates.
import type { ClientEnv } from "../../base/ports/env.ts";
import type { ClientTls } from "../../base/ports/tls.ts";
import { tokenLogins } from "../../base/real/http-logins.ts";
import { serverTlsOf } from "../../base/real/http-server.ts";
import { asError, ClientError } from "../../client/core.ts";
import { clientTlsOf } from "../../client/shells.ts";
import type { QueryDeps } from "../queries/query-protocol.ts";
import { sendQuery, serveQueries } from "./query-server.ts";
import type { StreamsSettings } from "./run-options.ts";

function warn(message: string): void {
  process.emitWarning(message, "OttlaSecurityWarning");
}

function loadTls(env: ClientEnv, { querySsl, queryAddress }: StreamsSettings): ClientTls | null {
  try {
    const tls = clientTlsOf(env, querySsl ?? false);
    if (tls === null || queryAddress === null || tls.source.current().identity !== null) return tls;
    throw new Error("an instance with a queryAddress needs a certificate and its key");
  } catch (error) {
    throw new ClientError("INVALID_OPTION", `querySsl: ${asError(error).message}`);
  }
}

/** For a port that listens beyond loopback. */
function checkExposure(settings: StreamsSettings): void {
  const { queryAddress, queryToken, querySsl, queryAllowAnonymous, ssl, sasl } = settings;
  if (queryToken !== null) {
    if (querySsl === null) warn("queryToken and query results cross the network unencrypted; set querySsl");
    return;
  }
  if (queryAllowAnonymous) return;
  const problem = `anyone who can reach queryAddress ${queryAddress} can read all state stores`;
  const text = `${problem}; set queryToken, or else queryAllowAnonymous`;
  if (ssl || sasl || querySsl) throw new ClientError("INVALID_OPTION", text);
  warn(text);
}

/** Throws ClientError INVALID_OPTION. */
export function queryDeps(env: ClientEnv, settings: StreamsSettings): QueryDeps {
  const tls = loadTls(env, settings);
  const tokens = [settings.queryToken ?? []].flat();
  const access = { tls, authorization: tokens.length === 0 ? null : `Bearer ${tokens[0]}` };
  const options = {
    tls: tls && serverTlsOf(tls, "none"),
    logins: tokens.length === 0 ? null : tokenLogins(tokens),
    allowedHosts: settings.queryAllowedHosts,
    onExposed: () => checkExposure(settings),
  };
  return {
    serve: (address, handler) => serveQueries(address, handler, options),
    send: (address, request, timeoutMs) => sendQuery(address, request, timeoutMs, access),
  };
}
