// adapter: serves a standalone registry over HTTP, and forwards writes to the node that was chosen for them.
import { httpPrincipal, logAudit } from "../../base/audit-line.ts";
import type { Log } from "../../base/ports/log.ts";
import type { ClientTls, ServerTls } from "../../base/ports/tls.ts";
import { fetchWith } from "../../base/real/http-client.ts";
import type { HttpLogins } from "../../base/real/http-logins.ts";
import { serverTlsOf } from "../../base/real/http-server.ts";
import { RefusalLog } from "../../base/refusal-log.ts";
import { asError, type ConnectionConfig } from "../../client/core.ts";
import { describeChange, registryApi } from "../core/changes.ts";
import type { RegistryRequest, RegistryResponse } from "../core/exchange.ts";
import { errorCodes, errorResponse, mediaTypes } from "../core/responses.ts";
import { classify } from "../core/routes.ts";
import { listenRegistry, type RegistryHandler, type RegistryOrigin } from "../http/registry-server.ts";
import { changeHeader } from "./fenced-writer.ts";
import { type Forward, forwardedMark, RegistryNode, type RegistryNodeDeps } from "./registry-node.ts";

export interface StandaloneOptions {
  readonly env: RegistryNodeDeps["env"];
  readonly connection: ConnectionConfig;
  readonly topic: string;
  readonly groupId: string;
  readonly host: string;
  /** 0 picks a free port. */
  readonly port: number;
  /** The name under which other nodes reach this one. The defaults are `host` and the bound port. */
  readonly advertised?: { readonly host: string; readonly port?: number };
  readonly allowedHosts?: readonly string[];
  /** For a new topic. The default is up to three. */
  readonly replicationFactor?: number;
  /** Serves both the listener and requests to other nodes. */
  readonly tls?: ClientTls | null;
  readonly clientAuth?: ServerTls["clientAuth"];
  readonly logins?: HttpLogins | null;
  /** How long one step of a request may wait for the cluster. */
  readonly timeoutMs?: number;
}

export interface StandaloneRegistry extends AsyncDisposable {
  readonly url: string;
  readonly isWriter: () => boolean;
  /** Resolves if the node cannot continue. The caller then closes it. */
  readonly failed: Promise<Error>;
  close(): Promise<void>;
}

function forwarder(
  tls: ClientTls | null,
  { authorization }: RegistryOrigin,
  signal: () => AbortSignal,
): Forward {
  return async (url, { method, path, query, headers, body }) => {
    const target = new URL(`${url}${path}?${query}`);
    if (target.protocol !== (tls === null ? "http:" : "https:")) {
      return errorResponse(
        errorCodes.forwarding,
        `The writer is at ${url}. Use TLS on all nodes or on none.`,
      );
    }
    // A URL resolves "." and "..", and reads a backslash as a slash, which would change the request.
    if (/\/(\.|%2e){1,2}(\/|$)|[\\#]/i.test(path) || query.includes("#")) {
      return errorResponse(errorCodes.invalidSubject, `This path cannot be forwarded. Send it to ${url}.`);
    }
    const given = Object.entries(headers).filter(
      (entry): entry is [string, string] => entry[1] !== undefined,
    );
    const response = await fetchWith({ tls, authorization: authorization ?? null }, target, {
      method,
      headers: Object.fromEntries(given),
      ...(body === "" ? {} : { body }),
      redirect: "error",
      signal: signal(),
    });
    const type = response.headers.get("content-type") ?? mediaTypes[0]!;
    const mark = response.headers.has(changeHeader) && { [changeHeader]: "true" };
    return {
      status: response.status,
      headers: { "content-type": type, ...mark },
      body: await response.text(),
    };
  };
}

/**
 * Both the node that is asked and the writer record a change. Only the first knows the caller's address, but
 * the writer cannot tell a forwarded request from one that claims to be.
 */
function audit(log: Log, origin: RegistryOrigin, request: RegistryRequest, response: RegistryResponse): void {
  if (response.headers[changeHeader] === undefined) return;
  logAudit(log.child({ component: "audit" }), {
    kind: "change",
    principal: httpPrincipal(origin.caller?.name ?? origin.certificateSubject),
    host: origin.host,
    api: registryApi,
    ...describeChange(request, response.status === 200 ? response : null),
    ...(new URLSearchParams(request.query).has(forwardedMark) && { forwarded: true }),
  });
}

/** Resolves when the node has read the topic and knows the writer. Until then it responds with 503. */
export async function serveRegistry(options: StandaloneOptions): Promise<StandaloneRegistry> {
  const { env, connection, topic, groupId, host, advertised, tls = null, timeoutMs = 10_000 } = options;
  const failed = Promise.withResolvers<Error>();
  const stopping = new AbortController();
  const refusals = new RefusalLog(env.clock, env.log, "the registry refused a caller");
  const signal = (): AbortSignal => AbortSignal.any([stopping.signal, AbortSignal.timeout(3 * timeoutMs)]);
  let node: RegistryNode | null = null;
  const admit =
    async (origin: RegistryOrigin): Promise<RegistryHandler> =>
    async (request) => {
      if (origin.caller?.mayWrite === false && classify(request).kind === "write") {
        return errorResponse(40301, `${origin.caller.name} may only read this registry.`, request);
      }
      if (node === null) return errorResponse(errorCodes.behind, "This node is starting.", request);
      const response = await node.handle(request, forwarder(tls, origin, signal));
      audit(env.log, origin, request, response);
      return response;
    };
  const listener = await listenRegistry({
    host,
    port: options.port,
    ownHosts: advertised === undefined ? [] : [advertised.host],
    ...(options.allowedHosts && { allowedHosts: options.allowedHosts }),
    allowedHostsName: "--allow-host",
    tls: tls && serverTlsOf(tls, options.clientAuth ?? "none"),
    logins: options.logins ?? null,
    onFailure: (remote, reason) => refusals.add({ remote, reason }),
    onError: (error) => env.log.error({ reason: asError(error).stack }, "a request to the registry failed"),
    admit,
  });
  const scheme = tls === null ? "http" : "https";
  const url = `${scheme}://${advertised?.host ?? host}:${advertised?.port ?? listener.port}`;
  const close = async (): Promise<void> => {
    await node?.close();
    stopping.abort();
    await listener.close();
  };
  try {
    const replicationFactor = options.replicationFactor ?? null;
    const onError = failed.resolve;
    node = new RegistryNode({ env, connection, topic, groupId, url, replicationFactor, timeoutMs, onError });
    const error = await Promise.race([node.start(), failed.promise]);
    if (error !== undefined) throw error;
  } catch (error) {
    await close();
    throw error;
  }
  return { url, isWriter: () => node.isWriter, failed: failed.promise, close, [Symbol.asyncDispose]: close };
}
