// shell: where the schema registry is and how to log in to it. That is either the option `schemaRegistry`,
// or what the brokers advertise together with the cluster's own TLS and login.
import type { ClientEnv } from "../../base/ports/env.ts";
import type { ClientTls } from "../../base/ports/tls.ts";
import { basicAuthorization } from "../../base/text.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { configResourceTypes } from "../../proto/config-resources.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { Cluster } from "../cluster/cluster.ts";
import { bearerToken } from "../connection/bearer-token.ts";
import { clientTlsOf } from "../connection/open-socket.ts";
import { asError, brokerError, ClientError, hasBrokerCode } from "../errors.ts";
import { isLoopback, sslOf } from "../options/address-scheme.ts";
import { type ConnectionOptions, parseBootstrap } from "../options/connection-options.ts";
import { isBearerToken, registryUrlsOf, type SchemaRegistryOptions } from "../options/registry-options.ts";
import { isCustomLogin } from "../options/security-options.ts";

export interface RegistryAccess {
  readonly tls: ClientTls | null;
  /** The Authorization header. */
  readonly authorization: string | null;
  /** What to do if the registry refuses this login. */
  readonly advice: string;
}

export interface RegistryLocation {
  /** At least one. Rejects with ClientError REGISTRY_UNAVAILABLE, not retriable if there is no registry. */
  urls(): Promise<readonly string[]>;
  accessTo(url: string): Promise<RegistryAccess>;
  /** None of the URLs has responded. */
  doubt(): void;
  close(): void;
}

const urlSetting = "ottla.schemas.url";
const lookupTimeoutMs = 5_000;
/** How long to wait for the other brokers once one has advertised a URL. */
const otherBrokersMs = 200;
const lookupIntervalMs = 3_000;

export function givenLocation(env: ClientEnv, options: SchemaRegistryOptions): RegistryLocation {
  const { username, password = "", token, ssl } = options;
  const urls = registryUrlsOf(options.url)!;
  const authorize = async (): Promise<string | null> => {
    if (token === undefined) return username === undefined ? null : basicAuthorization(username, password);
    const value = typeof token === "string" ? token : await token();
    if (isBearerToken(value)) return `Bearer ${value}`;
    throw new Error('schemaRegistry.token should return a token without spaces or a "Bearer" prefix');
  };
  const advice = "check the login in the option schemaRegistry, and its rights";
  return {
    urls: async () => urls,
    accessTo: async () => ({ tls: clientTlsOf(env, ssl), authorization: await authorize(), advice }),
    doubt: () => {},
    close: () => {},
  };
}

/** Whether sending the cluster's login to this URL exposes it no more than logging in to a broker does. */
export function mayShareLogin(
  connection: Pick<ConnectionOptions, "bootstrap" | "ssl" | "sasl">,
  url: string,
): boolean {
  const { bootstrap, sasl } = connection;
  const ssl = sslOf(connection);
  const { protocol, hostname } = new URL(url);
  if (ssl !== false && protocol !== "https:") return false;
  if (!sasl?.mechanism.toLowerCase().startsWith("scram")) return true;
  // SCRAM never reveals the password, but HTTP Basic does. So nobody else may be able to listen.
  if (ssl === true || (ssl !== false && ssl.rejectUnauthorized !== false)) return true;
  return isLoopback(hostname) && parseBootstrap(bootstrap).every(({ host }) => isLoopback(host));
}

/** Asks the brokers, over connections that it closes afterwards. */
export class AdvertisedLocation implements RegistryLocation {
  readonly #env: ClientEnv;
  readonly #connection: ConnectionOptions;
  #urls: readonly string[] = [];
  #pendingLookup: Promise<readonly string[]> | null = null;
  #cluster: Cluster | null = null;
  #lookedUpAtMs = Number.NEGATIVE_INFINITY;
  #isInDoubt = false;

  constructor(env: ClientEnv, connection: ConnectionOptions) {
    this.#env = env;
    this.#connection = connection;
  }

  async urls(): Promise<readonly string[]> {
    const isDue = this.#isInDoubt && this.#env.clock.monotonicMs() - this.#lookedUpAtMs >= lookupIntervalMs;
    if (this.#urls.length > 0 && !isDue) return this.#urls;
    this.#pendingLookup ??= this.#lookUp().finally(() => {
      this.#pendingLookup = null;
    });
    return await this.#pendingLookup;
  }

  async accessTo(url: string): Promise<RegistryAccess> {
    const { ssl, sasl, connectTimeoutMs } = this.#connection;
    const tls = url.startsWith("https:") ? clientTlsOf(this.#env, ssl) : null;
    const advice = "check the options ssl and sasl, and the user's rights";
    if (sasl === null) return { tls, authorization: null, advice };
    if (isCustomLogin(sasl))
      return { tls, authorization: null, advice: "HTTP has no such login; set the option schemaRegistry" };
    if (!mayShareLogin(this.#connection, url)) {
      const reason = "the cluster's login was not sent, because HTTP would expose it here";
      const remedy = "use verified TLS for the brokers and the registry, or set the option schemaRegistry";
      return { tls, authorization: null, advice: `${reason}; ${remedy}` };
    }
    if ("username" in sasl)
      return { tls, authorization: basicAuthorization(sasl.username, sasl.password), advice };
    const { value } = await bearerToken(this.#env, sasl, "log in", connectTimeoutMs);
    return { tls, authorization: `Bearer ${value}`, advice };
  }

  doubt(): void {
    this.#isInDoubt = true;
  }

  close(): void {
    this.#cluster?.close();
  }

  async #lookUp(): Promise<readonly string[]> {
    const cluster = new Cluster(this.#env, { ...this.#connection, onEvent: null });
    this.#cluster = cluster;
    try {
      this.#urls = await this.#advertised(cluster);
    } catch (error) {
      // A registry that was there before is only away, perhaps with the one broker that serves it.
      if (this.#urls.length === 0) throw notFound(asError(error));
    } finally {
      cluster.close();
      this.#lookedUpAtMs = this.#env.clock.monotonicMs();
      this.#isInDoubt = false;
    }
    return this.#urls;
  }

  async #advertised(cluster: Cluster): Promise<string[]> {
    await cluster.refreshed();
    const { brokers } = cluster.cache;
    if (brokers.length === 0) throw cluster.lastProblem ?? new Error("no broker is running");
    const urls = new Set<string>();
    const first = Promise.withResolvers<void>();
    const all = Promise.allSettled(
      brokers.map(async ({ id }) => {
        for (const url of await urlsOfBroker(cluster, id)) urls.add(url);
        if (urls.size > 0) first.resolve();
      }),
    );
    await Promise.race([all, first.promise]);
    await withTimeout(this.#env.clock, otherBrokersMs, all);
    if (urls.size > 0) return [...urls];
    throw (await all).find((result) => result.status === "rejected")?.reason ?? new NoRegistry();
  }
}

class NoRegistry extends Error {}

function notFound(cause: Error): ClientError {
  const remedy = "set the option schemaRegistry to the registry's URL";
  if (cause instanceof NoRegistry) {
    const text = `the cluster has no schema registry; ${remedy}, or ottla.schemas.listener on the brokers`;
    return new ClientError("REGISTRY_UNAVAILABLE", text, { retriable: false });
  }
  const isDenied = hasBrokerCode(cause, "CLUSTER_AUTHORIZATION_FAILED");
  const text = `cannot ask the brokers for the schema registry: ${cause.message}`;
  const details = { cause, retriable: !isDenied };
  return new ClientError("REGISTRY_UNAVAILABLE", isDenied ? `${text}; or ${remedy}` : text, details);
}

async function urlsOfBroker(cluster: Cluster, id: number): Promise<string[]> {
  const resource = {
    resourceType: configResourceTypes.broker,
    resourceName: String(id),
    configurationKeys: [urlSetting],
  };
  const body = { resources: [resource] };
  const options = { timeoutMs: lookupTimeoutMs };
  const [result] = (await cluster.toBroker(id, "control", apis.DescribeConfigs, body, options)).results;
  if (result !== undefined && result.errorCode !== ErrorCode.NONE)
    throw brokerError(`describe broker ${id}`, result.errorCode, result.errorMessage);
  return registryUrlsOf(result?.configs.find(({ name }) => name === urlSetting)?.value) ?? [];
}
