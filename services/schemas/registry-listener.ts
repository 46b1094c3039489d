// shell: opens `ottla.schemas.listener`, and logs in the sender of each request.

import { isLoopback } from "../../base/host-check.ts";
import type { Env } from "../../base/ports/env.ts";
import { RefusalLog } from "../../base/refusal-log.ts";
import { hostText } from "../../base/text.ts";
import { plainRegistryListener, registryListener } from "../../cluster/metadata/schema-registry.ts";
import type { RegisteredListener } from "../../proto/peer/peer-api.ts";
import {
  listenRegistry,
  type RegistryOrigin,
  type RegistryServerOptions,
  refusalResponse,
} from "../../registry/http/registry-server.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { registryListenerName } from "../config/schema-settings.ts";
import type { RunningNode } from "../node.ts";
import { logInHttp } from "../security/login/http-login.ts";

export interface OpenRegistry {
  /** The bound port. */
  readonly port: number;
  /** For clients of the first Kafka listener. */
  readonly url: string;
  /** For the broker's registration. */
  readonly registered: readonly RegisteredListener[];
  close(): Promise<void>;
}

/** Requires `config.schemasListener`. A test cluster holds requests and responses back with `pass`. */
export async function openRegistry(
  config: NodeConfig,
  env: Env,
  node: RunningNode,
  pass: () => Promise<void> | void = () => {},
): Promise<OpenRegistry> {
  const { host, port, advertised, securedLike, plainFor } = config.schemasListener!;
  const { schemas } = node.brokerServer!;
  const logins = (await node.listenerSecurity()).forHttp(securedLike.name, registryListenerName);
  const allowsPlain = plainFor.length > 0;
  const withoutLogin = { ...logins, tls: null, needsLogin: false };
  // Where there is TLS, credentials that were sent without it are never checked.
  const isPlain = ({ isEncrypted, authorization }: RegistryOrigin): boolean =>
    allowsPlain && !isEncrypted && (logins.tls !== null || authorization === undefined);
  const help = "Requests to the schema registry, by HTTP status";
  const requests = env.metrics.counter("ottla_schemas_requests_total", help, ["status"]);
  const drops = new RefusalLog(env.clock, env.log, "refused schema registry connections: too many are open");
  const admit: RegistryServerOptions["admit"] = async (origin) => {
    await pass();
    const login = await logInHttp(isPlain(origin) ? withoutLogin : logins, origin);
    if (login.kind === "undecided") return refusalResponse(50301, `Try again: ${login.reason}.`);
    if (login.kind === "refused") {
      const refusal = refusalResponse(40101, `Not logged in: ${login.message}.`);
      return { ...refusal, headers: { ...refusal.headers, "www-authenticate": login.challenges } };
    }
    return async (request) => {
      await pass();
      const response = await schemas.handle(request, { principal: login.principal, host: origin.host });
      await pass();
      requests.add(1, { status: String(response.status) });
      return response;
    };
  };
  const later = (report: () => void): void => void Promise.resolve(pass()).then(report);
  const ownHosts = [advertised.host, ...config.listeners.map(({ advertisedHost }) => advertisedHost)];
  const listener = await listenRegistry({
    host,
    port,
    tls: logins.tls?.tls ?? null,
    allowsPlain,
    ownHosts: ownHosts.filter((name) => name !== ""),
    allowedHosts: config.values.get("ottla.schemas.allowed.hosts") ?? [],
    allowedHostsName: "ottla.schemas.allowed.hosts",
    admit: async (origin) => {
      const admitted = await admit(origin);
      if (typeof admitted !== "function") requests.add(1, { status: String(admitted.status) });
      return admitted;
    },
    onFailure: (remote, reason) =>
      later(() => logins.failed(remote, { user: null, mechanism: "SSL", reason })),
    onDropped: () => later(() => drops.add({})),
    onError: (error) => {
      const stack = error instanceof Error ? error.stack : String(error);
      env.log.error({ error: stack }, "a request to the schema registry failed");
    },
  });
  if (logins.needsLogin && logins.tls === null && !isLoopback(host))
    env.log.warn(
      { listener: securedLike.name },
      "logins to the schema registry cross the network unencrypted",
    );
  const own = registryListener(logins.tls !== null, advertised.host, advertised.port || listener.port);
  const registered = [own, ...plainFor.map((name) => plainRegistryListener(name, own))];
  const urlHost = advertised.host || config.listeners[0]!.advertisedHost;
  const scheme = logins.tls === null ? "http" : "https";
  const url = `${scheme}://${hostText(urlHost)}:${own.port}`;
  const close = (): Promise<void> => {
    drops.close();
    return listener.close();
  };
  return { port: listener.port, url, registered, close };
}
