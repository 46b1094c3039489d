// adapter: a Connect worker, standalone or in a group.
//
// Configurations, offsets and statuses live in compacted topics (state/). The herder (runtime/) compares them
// with this worker's assignment, and starts or stops tasks, each in its own thread (real/). A task (task/)
// moves records between a connector (connectors/) and Kafka through transforms (transforms/) and converters
// (data/). The REST API (rest/) validates configurations (config/) and writes them to the config topic.

import { connect } from "node:net";
import { networkInterfaces } from "node:os";
import type { ExpiryWatch } from "../base/expiry-watch.ts";
import type { ClientEnv } from "../base/ports/env.ts";
import { realClientEnv } from "../base/real/client-env.ts";
import { watchCertificates } from "../base/real/tls/watch.ts";
import { TlsError } from "../base/tls-error.ts";
import { version } from "../base/version.ts";
import { type ConnectionConfig, connectionRules, pickConnection, readOptions } from "../client/core.ts";
import { clientTlsOf } from "../client/shells.ts";
import { readClientSettings } from "./config/client-settings.ts";
import type { ConnectorType } from "./config/connector-types.ts";
import type { NewConnector } from "./config/properties.ts";
import { readRecordSteps } from "./config/record-steps.ts";
import { readWorkerSettings, type WorkerSettings } from "./config/worker-settings.ts";
import type { Connector } from "./connector.ts";
import { ConfigError, fullMessage } from "./errors.ts";
import { configTexts } from "./options.ts";
import { resolveWorkerConfig } from "./real/config-providers.ts";
import { exposureWarnings, loadRestSecurity, type RestSecurity } from "./real/rest-security.ts";
import { ThreadHost } from "./real/thread-host.ts";
import { loadWorkerContext } from "./real/worker-context.ts";
import type { ApiRequest, Routes } from "./rest/api-error.ts";
import { audited } from "./rest/audit.ts";
import { routesOf } from "./rest/routes.ts";
import { listen, type RestServer, sendRequest } from "./rest/server.ts";
import { Herder } from "./runtime/herder.ts";
import { InProcessHost } from "./runtime/in-process-host.ts";
import { LogLines } from "./runtime/log-lines.ts";
import type { WorkerContext } from "./runtime/start-task.ts";
import { observeWorker } from "./runtime/worker-metrics.ts";

const refusalMs = 300;
const joinMs = 10_000;

/** The client's connection options, except `onEvent`: a function cannot be passed to a task's thread. */
export type WorkerConnectionOptions = Omit<ConnectionConfig, "bootstrap" | "onEvent">;

export interface ConnectWorkerOptions {
  /**
   * Worker settings, with the names that they have in worker.properties.
   * @example { "bootstrap.servers": "127.0.0.1:9092", "group.id": "connect" }
   */
  readonly settings?: Readonly<Record<string, string | number | boolean>>;
  /**
   * Connection options, such as `connectTimeoutMs`, for all clients of the worker and its tasks. The brokers'
   * addresses come from `bootstrap.servers`. Settings such as `producer.*` take precedence.
   */
  readonly connection?: WorkerConnectionOptions;
  /**
   * "threads" runs each task in its own thread. "here" runs all of them in the calling thread, which starts
   * faster and suits tests.
   * @default "threads"
   */
  readonly tasks?: "threads" | "here";
  /** Called when the worker cannot continue. */
  readonly onError?: (error: Error) => void;
  /**
   * Connectors defined in this program, by name. They need `tasks: "here"`, because a thread can only load
   * the modules in the setting `connectors`.
   */
  readonly connectors?: Readonly<Record<string, Connector>>;
  readonly env?: ClientEnv;
}

/** True if the connection is refused. */
function isRefused(url: string): Promise<boolean> {
  const { hostname, port } = new URL(url);
  return new Promise((resolve) => {
    const socket = connect({ host: hostname.replace(/^\[|\]$/g, ""), port: Number(port) });
    const end = (result: boolean): void => {
      socket.destroy();
      resolve(result);
    };
    socket.setTimeout(refusalMs, () => end(false));
    socket.once("connect", () => end(false));
    socket.once("error", (error: NodeJS.ErrnoException) => end(error.code === "ECONNREFUSED"));
  });
}

const isWildcard = (host: string): boolean => ["0.0.0.0", "[::]", "::"].includes(host);

/** For a listener on all interfaces, the machine's first external address. */
function reachableHost(host: string): string {
  if (!isWildcard(host)) return host;
  const outer = Object.values(networkInterfaces())
    .flat()
    .find((item) => item !== undefined && !item.internal && item.family === "IPv4");
  return outer?.address ?? "127.0.0.1";
}

interface RestApi {
  readonly server: RestServer;
  readonly routes: Routes;
  readonly security: RestSecurity;
  readonly certificates: ExpiryWatch;
}

export class ConnectWorker implements AsyncDisposable {
  readonly #api: RestApi;
  readonly herder: Herder;
  /** The advertised address of the REST API, as `http://host:port` or `https://host:port`. */
  readonly url: string;
  /** The address of the REST API for clients on this machine. */
  readonly localUrl: string;

  private constructor(api: RestApi, herder: Herder, url: string, localUrl: string) {
    this.#api = api;
    this.herder = herder;
    this.url = url;
    this.localUrl = localUrl;
  }

  /** Resolves when the worker has read the configurations and joined its group, if it has one. */
  static async start(options: ConnectWorkerOptions = {}): Promise<ConnectWorker> {
    const config = resolveWorkerConfig(configTexts(options.settings ?? {}));
    const settings = withConnection(readWorkerSettings(config), options);
    const { connection, policy } = settings;
    const context = withConnectors(await loadWorkerContext(config, connection), options);
    // LogLines applies the level, so that it can change while the worker runs.
    const given = options.env ?? realClientEnv({ logLevel: "debug" });
    const lines = new LogLines(given.log, given.clock, (connector) => {
      const type = context.types.of(herder.state.configs.get(connector)?.config ?? {});
      return type === null ? [] : [type.name, type.className, ...type.aliases];
    });
    const env = { ...given, log: lines.log };
    const setLogLevel = (logger: string, level: string): string[] => {
      const connectors = herder.state.configs.connectors.map(({ name }) => name);
      return lines.setLevel(logger, level, connectors);
    };
    const security = loadRestSecurity(settings, env);
    const server = await listen(settings, security);
    const { scheme, host } = settings.listen;
    const advertisedHost = settings.advertised.host ?? reachableHost(host);
    const workerId = `${advertisedHost}:${settings.advertised.port ?? server.port}`;
    const onError =
      options.onError ??
      ((error: Error) => env.log.error({ reason: error.message }, "the worker cannot continue"));
    const herder: Herder = new Herder({
      env,
      settings,
      context,
      workerId,
      url: `${scheme}://${workerId}`,
      isRefused,
      onError,
      onLogLevel: setLogLevel,
      host:
        options.tasks === "here"
          ? new InProcessHost(env, context)
          : new ThreadHost({ env, worker: config, connection, stopMs: policy.stopTimeoutMs }),
    });
    observeWorker(env.metrics, herder);
    const { masksSecrets } = settings.rest;
    const send = (url: string, request: ApiRequest) => sendRequest(url, request, security.forwardTls);
    const api = { herder, context, clock: env.clock, send, isStandalone: settings.groupId === null, scheme };
    const routes = audited(
      routesOf({ ...api, policy, masksSecrets, version, lines, setLogLevel }, env.metrics),
      given.log.child({ component: "audit" }),
    );
    let certificates: ExpiryWatch;
    try {
      const ofExposure = server.isLocal ? [] : exposureWarnings(settings);
      const warnings = [...settings.warnings.values(), ...converterWarnings(context), ...ofExposure];
      for (const warning of warnings) env.log.warn({}, warning);
      server.serve(routes);
      await herder.start();
      await herder.until(() => herder.isReady, joinMs);
      const { producer, consumer } = readClientSettings(settings.config, null).clients;
      certificates = watchCertificates(env, {
        REST: security.tls ?? null,
        brokers: clientTlsOf(env, connection.ssl ?? false),
        producer: usableTls(env, producer.ssl),
        consumer: usableTls(env, consumer.ssl),
      });
    } catch (error) {
      await server.close();
      await herder.stop().catch(() => {});
      throw error;
    }
    const localUrl = `${scheme}://${isWildcard(host) ? "127.0.0.1" : host}:${server.port}`;
    return new ConnectWorker(
      { server, routes, security, certificates },
      herder,
      `${scheme}://${workerId}`,
      localUrl,
    );
  }

  /** Creates a connector, or replaces its configuration. Rejects if the configuration is invalid. */
  async put({ name, config, initialState }: NewConnector): Promise<void> {
    const path = `/connectors/${encodeURIComponent(name)}`;
    const isKnown = this.herder.state.configs.get(name) !== null;
    const request = isKnown
      ? { method: "PUT", path: `${path}/config`, body: config }
      : { method: "POST", path: "/connectors", body: { name, config, initial_state: initialState } };
    const route = this.#api.routes[isKnown ? "PUT /connectors/:name/config" : "POST /connectors"]!;
    // The login is needed only if the request is forwarded to the leader.
    const authorization = this.#api.security.logins?.writerAuthorization() ?? null;
    const { status, body } = await route({
      ...request,
      params: { name },
      query: new URLSearchParams(),
      authorization,
      sender: { principal: `Worker:${new URL(this.url).host}`, host: "127.0.0.1" },
    });
    if (status === 401 && authorization === null) {
      const problem = `this worker has no login with which to send the connector ${name} to its leader`;
      throw new ConfigError(
        `${problem}; hashed passwords cannot be sent, so add a writer to rest.token.file`,
      );
    }
    if (status >= 300) throw new Error((body as { message?: string }).message ?? `status ${status}`);
  }

  /** Stops this worker's tasks. In a group, the other workers take them over. */
  async close(): Promise<void> {
    this.#api.certificates.close();
    await this.herder.stop();
    await this.#api.server.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}

/** Throws ClientError INVALID_OPTION. */
function withConnection(settings: WorkerSettings, options: ConnectWorkerOptions): WorkerSettings {
  const given = { ...options.connection, ...settings.connection };
  readOptions("ConnectWorker.start", connectionRules, given);
  const { onEvent: _, ...connection } = pickConnection(given);
  return { ...settings, connection };
}

function withConnectors(
  context: WorkerContext,
  { connectors = {}, tasks }: ConnectWorkerOptions,
): WorkerContext {
  const given = Object.entries(connectors);
  if (given.length === 0) return context;
  if (tasks !== "here") {
    throw new ConfigError('connectors of this program need tasks: "here"; for threads, name their modules');
  }
  const types = given.map(([name, connector]): ConnectorType => {
    const version = connector.definition.version ?? "0.0.0";
    return { name, className: name, aliases: [], version, connector };
  });
  return { ...context, types: context.types.with(types) };
}

/** A converter that cannot be created is only a warning here, because connectors can name their own. */
function converterWarnings(context: WorkerContext): string[] {
  try {
    return [...readRecordSteps({}, context).warnings.values()];
  } catch (error) {
    return [`Connectors that do not name their own converters cannot start: ${fullMessage(error)}`];
  }
}

/** A store that cannot be loaded fails only the tasks that use it. */
function usableTls(...[env, ssl]: Parameters<typeof clientTlsOf>): ReturnType<typeof clientTlsOf> {
  try {
    return clientTlsOf(env, ssl);
  } catch (error) {
    if (error instanceof TlsError) return null;
    throw error;
  }
}
