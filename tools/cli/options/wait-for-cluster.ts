// Waits for bootstrap servers and for an active controller before a command starts, and chooses the
// default bootstrap servers. A client would retry for a minute, but at a terminal the cause is usually a
// mistyped name or a stopped cluster, so commands fail fast and suggest a remedy.

import type { ClientEnv } from "../../../base/ports/env.ts";
import type { Address } from "../../../base/ports/network.ts";
import { sleep, withTimeout } from "../../../base/with-timeout.ts";
import { addressFaultText, isMisconfigured } from "../../../client/cluster/address-fault.ts";
import { checkAddress } from "../../../client/cluster/advertised-address.ts";
import { Connection } from "../../../client/connection/connection.ts";
import { LoginOutage } from "../../../client/connection/login-outage.ts";
import { type ClientError, isRefusal } from "../../../client/errors.ts";
import { sslOf } from "../../../client/options/address-scheme.ts";
import {
  addressText,
  type ConnectionConfig,
  parseBootstrap,
} from "../../../client/options/connection-options.ts";
import {
  type ConnectFailure,
  connectFailureOf,
  noControllerText,
  silentText,
  withAddress,
} from "../../operations/status/cluster-problems.ts";
import { firstToAnswer } from "../../operations/status/first-to-answer.ts";
import { missingVotersText } from "../../operations/status/missing-voters.ts";
import {
  checkReachability,
  controllerKnownAt,
  probeSettings,
  registeredBrokers,
} from "../../operations/status/reachability.ts";
import { devDefaults, portsOf } from "../launch/ports.ts";
import { ClusterFailure } from "../usage-error.ts";

/** A broker that has just started takes a moment to respond. */
const defaultWaitMs = 5_000;
/** Pause between two rounds of attempts. */
const pauseMs = 250;

/**
 * Resolves when one of the servers speaks the Kafka protocol. Rejects with ClusterFailure: at once if
 * waiting cannot help (an unknown name, a server that is not Kafka), else after five seconds. With `waitMs`
 * it waits that long in all cases, because a name can become known while the cluster starts. Rejects with
 * ClientError INVALID_OPTION if `bootstrap` is not a list of servers.
 */
export async function waitForBootstrap(
  env: ClientEnv,
  config: ConnectionConfig,
  waitMs?: number,
): Promise<void> {
  const deadlineMs = env.clock.monotonicMs() + (waitMs ?? defaultWaitMs);
  for (;;) {
    const leftMs = deadlineMs - env.clock.monotonicMs();
    const failures = await failuresAt(env, config, Math.min(Math.max(leftMs, pauseMs), defaultWaitMs));
    if (failures === null) return;
    const isOver = env.clock.monotonicMs() + pauseMs >= deadlineMs;
    const isHopeless = waitMs === undefined && failures.every(({ isFinal }) => isFinal);
    const refusal = failures.map(({ error }) => error).find(endsCommand);
    if (refusal !== undefined && (isOver || waitMs === undefined)) throw refusalFailure(refusal, config);
    if (isHopeless) throw failureOf(failures);
    if (isOver) {
      const [voters] = config.sasl ? await missingVotersText(env, config) : [];
      throw voters === undefined ? failureOf(failures) : new ClusterFailure(`cannot log in to ${voters}`);
    }
    await sleep(env.clock, pauseMs);
  }
}

/** For a command that waits for its cluster by itself. Rejects only if the login or TLS is refused. */
export async function checkLogin(env: ClientEnv, config: ConnectionConfig): Promise<void> {
  const refusal = (await failuresAt(env, config, defaultWaitMs))?.map(({ error }) => error).find(endsCommand);
  if (refusal !== undefined) throw refusalFailure(refusal, config);
}

/** At the start, a provider that is down looks like a wrong URL, which nobody wants to wait for. */
function endsCommand(error: unknown): error is ClientError {
  return isRefusal(error) || error instanceof LoginOutage;
}

interface Failure extends ConnectFailure {
  readonly address: Address;
  readonly error: unknown;
}

/** Null if one of the servers responded. */
async function failuresAt(
  env: ClientEnv,
  config: ConnectionConfig,
  timeoutMs: number,
): Promise<readonly Failure[] | null> {
  const addresses = parseBootstrap(config.bootstrap);
  const settings = probeSettings(config, timeoutMs);
  try {
    await firstToAnswer(env, addresses, { settings, headStartMs: 0 }, (one) => one.closeCheckingLogin());
    return null;
  } catch (error) {
    const { errors } = error as AggregateError;
    return errors.map((each, at) => {
      const address = addresses[at]!;
      return { address, error: each, ...connectFailureOf(address, each, timeoutMs) };
    });
  }
}

function refusalFailure(refusal: ClientError, config: ConnectionConfig): ClusterFailure {
  if (refusal instanceof LoginOutage) {
    const remedy = "Check --command-config for the provider's URL, and that the provider is running.";
    return new ClusterFailure(`${refusal.message}. ${remedy}`, refusal);
  }
  const isTls = refusal.code === "TLS_FAILED";
  const flags = isTls
    ? "--tls, --tls-ca, --tls-cert and --tls-key"
    : "--user, --sasl-mechanism and --token-file";
  const verb = (isTls ? sslOf(config) : config.sasl) ? "Check" : "Use";
  return new ClusterFailure(`${refusal.message}. ${verb} --command-config, or the flags ${flags}.`, refusal);
}

function failureOf(failures: readonly Failure[]): ClusterFailure {
  const texts = failures.map(({ address, reason }) => withAddress(address, reason)).join("; ");
  const remedies = new Set(failures.map(({ remedy }) => remedy).filter((remedy) => remedy !== null));
  const whatToDo = [...remedies, "check --bootstrap (or KAFKA_BOOTSTRAP)"].join(", or ");
  return new ClusterFailure(`no bootstrap server can be reached: ${texts}. What to do: ${whatToDo}.`);
}

/** A healthy cluster responds within milliseconds. An election takes a second or two. */
const quickMs = 1_500;

/**
 * Resolves when a controller is active, or if the cluster does not report one. Otherwise rejects with
 * ClusterFailure after some seconds, or after `waitMs`. A client would retry for a minute and then name only
 * the request that timed out.
 */
export async function waitForController(env: ClientEnv, config: ConnectionConfig, waitMs = 0): Promise<void> {
  const deadlineMs = env.clock.monotonicMs() + waitMs;
  for (;;) {
    if ((await controllerKnownAt(env, config, quickMs)) !== "none") return;
    const { controller, brokers } = await checkReachability(env, config);
    if (controller !== "none") return;
    if (env.clock.monotonicMs() + pauseMs >= deadlineMs) {
      const voters = await missingVotersText(env, config);
      throw new ClusterFailure([noControllerText, ...silentText(brokers), ...voters].join("; "));
    }
    await sleep(env.clock, pauseMs);
  }
}

/**
 * Rejects with ClusterFailure if no broker can be reached at its advertised address, although one is running,
 * for longer than `waitMs`. If only some are unreachable, the client may not need them, and it warns if it
 * does.
 */
export async function waitForAdvertised(env: ClientEnv, config: ConnectionConfig, waitMs = 0): Promise<void> {
  const deadlineMs = env.clock.monotonicMs() + waitMs;
  for (;;) {
    const problems = await advertisedProblems(env, config);
    if (problems.length === 0) return;
    if (env.clock.monotonicMs() + pauseMs >= deadlineMs) throw new ClusterFailure(problems.join("; "));
    await sleep(env.clock, pauseMs);
  }
}

/** Empty unless every broker advertises an address that does not lead to it. */
export async function advertisedProblems(env: ClientEnv, config: ConnectionConfig): Promise<string[]> {
  const requests = parseBootstrap(config.bootstrap).map(async (server) => ({
    server,
    ...(await registeredAt(env, config, server)),
  }));
  const response = await Promise.any(requests).catch(() => null);
  if (response === null) return [];
  const brokers = response.brokers.filter(({ isFenced }) => !isFenced);
  if (brokers.some((broker) => addressText(broker) === addressText(response.server))) return [];
  const check = {
    env,
    settings: probeSettings(config, requestTimeoutMs),
    bootstrap: [response.server],
    clusterId: response.clusterId || null,
  };
  const checks = brokers.map(async ({ brokerId: id, host, port }) => {
    const fault = await checkAddress(check, { id, host, port });
    return fault === null ? Promise.reject(new Error(`broker ${id} answers`)) : { id, host, port, fault };
  });
  // The first broker that responds ends the wait for the others.
  const faulty = await Promise.all(checks).catch(() => []);
  if (!faulty.some(({ fault }) => isMisconfigured(fault))) return [];
  return faulty.map(({ fault, ...broker }) => {
    const reason =
      fault.kind === "unreachable"
        ? connectFailureOf(broker, fault.error, requestTimeoutMs).reason
        : undefined;
    return addressFaultText(broker, fault, reason);
  });
}

/**
 * How long to wait for the first server before trying the others. A paused broker accepts connections but
 * does not respond.
 */
const headStartMs = 400;
const requestTimeoutMs = 2_000;

const usualServers: readonly Address[] = Array.from({ length: devDefaults.brokers }, (_, index) => ({
  host: devDefaults.host,
  port: portsOf(devDefaults.firstPort, index + 1).kafka,
}));

/**
 * Returns the first server or, if it is down, the other default servers of `ottla dev` that belong to the
 * same cluster (another cluster may be using those ports). `config.bootstrap` is ignored. Never rejects.
 */
export async function findBootstrap(
  env: ClientEnv,
  config: ConnectionConfig,
  servers = usualServers,
): Promise<string> {
  const [first, ...others] = servers as [Address, ...Address[]];
  const attempt = brokersKnownAt(env, config, first).then((known) => known !== null);
  if (await withTimeout(env.clock, headStartMs, attempt, () => false)) return addressText(first);
  const found = await Promise.all(
    others.map(async (server) => {
      const known = await brokersKnownAt(env, config, server);
      return known?.some((one) => one.host === first.host && one.port === first.port) ? [server] : [];
    }),
  );
  return (found.flat().length > 0 ? found.flat() : [first]).map(addressText).join(",");
}

/** Null if the server does not respond. */
async function brokersKnownAt(
  env: ClientEnv,
  config: ConnectionConfig,
  server: Address,
): Promise<readonly Address[] | null> {
  return (await registeredAt(env, config, server).catch(() => null))?.brokers ?? null;
}

async function registeredAt(
  env: ClientEnv,
  config: ConnectionConfig,
  server: Address,
): ReturnType<typeof registeredBrokers> {
  const connection = await Connection.open(env, server, probeSettings(config, requestTimeoutMs));
  try {
    return await registeredBrokers(connection);
  } finally {
    connection.close();
  }
}
