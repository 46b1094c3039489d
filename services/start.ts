// entry: one node as a process: reads the configuration, starts the node and its three listeners (Kafka,
// peers, HTTP), and stops it on a signal.

import { existsSync, readFileSync } from "node:fs";
import { totalmem } from "node:os";
import { dirname } from "node:path";
import { DiskError, isDiskFull } from "../base/disk-error.ts";
import { defaultBudgetBytes } from "../base/memory-budget.ts";
import type { Env } from "../base/ports/env.ts";
import { descriptorPool, openFilesLimit } from "../base/real/descriptor-pool.ts";
import { realEnv } from "../base/real/env.ts";
import { limitGarbage } from "../base/real/garbage-collection.ts";
import { watchMainThread } from "../base/real/thread-watch.ts";
import { extraAuthorities } from "../base/real/tls/watch.ts";
import { RefusalLog } from "../base/refusal-log.ts";
import { CleanerThread } from "./cleaning/cleaner-thread.ts";
import type { HostPort } from "./config/listeners.ts";
import { extraBrokersFolder, type NodeConfig, resolveConfig } from "./config/node-config.ts";
import { ConfigError } from "./config/setting-types.ts";
import type { ConfigSources } from "./config/values.ts";
import type { ExtraBrokers, ParentLink } from "./extra-brokers.ts";
import { withLauncherFaults } from "./faults/launcher-faults.ts";
import { monitoringSecurity } from "./http/http-security.ts";
import { type HttpServer, startHttpServer } from "./http/server.ts";
import { KafkaListeners } from "./kafka/listeners.ts";
import { StrandedReplicas } from "./membership/stranded-replicas.ts";
import { type RunningNode, startNode } from "./node.ts";
import { grpcPeers } from "./peer/caller.ts";
import { type PeerServer, startPeerServer } from "./peer/server.ts";
import type { PeerTls } from "./peer/tls.ts";
import type { OpenRegistry } from "./schemas/registry-listener.ts";
import type { BrokerSecurity } from "./security/login/listener-security.ts";
import { NodeTls } from "./security/node-tls.ts";
import { peerTlsOf } from "./security/peer-access.ts";
import { DiskSpace } from "./storage/disk-space.ts";
import { OpenFiles } from "./storage/open-files.ts";

const drainMs = 2_000;
const lingerMsMax = 2_000;
const strandedCheckMs = 2_000;

export interface NodeOptions {
  configFile: string | null;
  settings: Readonly<Record<string, string>>;
  environment: Readonly<Record<string, string | undefined>>;
  /** For ${env:...} in settings. Default: `environment`. */
  variables?: Readonly<Record<string, string | undefined>>;
  /** See `ConfigSources`. */
  isMember?: boolean;
  /** Logged once, like `warnings`. */
  notes?: readonly string[];
  warnings?: readonly string[];
  /** Called with the address of the HTTP listener. */
  httpListens?: (address: HostPort) => void;
  /** Resolves with the reason to stop. By default at a signal, and when the parent process ends. */
  stopRequested?: Promise<string>;
  /** Resolves if the settings prove to be wrong after the start. The node then stops with exit code 2. */
  refused?: Promise<Error>;
}

interface NodeListeners {
  readonly kafka: KafkaListeners | null;
  readonly peer: PeerServer;
  readonly http: HttpServer | null;
  readonly schemas: OpenRegistry | null;
}

/** Runs until SIGINT, SIGTERM or SIGHUP, or until the process that started it ends. */
export async function runNode(options: NodeOptions): Promise<void> {
  try {
    if (process.env.OTTLA_EXTRA_BROKER === "1" && process.send !== undefined) {
      const parent = await (await import("./extra-brokers.ts")).linkToParent();
      await run({ ...options, stopRequested: parent.stopRequested }, parent);
    } else await run(options, null);
  } catch (error) {
    // The channel to the parent would keep this process alive.
    process.channel?.unref();
    throw error;
  }
}

/** `parent`: null unless this process is an extra broker. */
async function run(options: NodeOptions, parent: ParentLink | null): Promise<void> {
  const sources = parent?.sources ?? sourcesOf(options);
  const resolved = resolveConfig({ ...sources, readFile: (path) => readFileSync(path, "utf8") });
  // The first broker has logged the warnings.
  const config = parent === null ? resolved : { ...resolved, parentId: parent.parentId, warnings: [] };
  const real = realEnv({ logLevel: config.logLevel, nodeId: config.nodeId, processMetrics: true });
  const env = parent === null ? withLauncherFaults(real) : real;
  watchMainThread(env);
  for (const note of options.notes ?? []) env.log.info({}, note);
  for (const warning of [...(options.warnings ?? []), ...config.warnings]) env.log.warn({}, warning);
  const tls = new NodeTls(config.values, env);
  if (hasHttpsProvider(config)) tls.addOutgoing(extraAuthorities());
  const peerTls = peerTlsOf(config, env, tls);
  const signalled = stopReason(options);
  const extras = parent === null ? await extraBrokersOf(config, env) : null;
  const stopRequested = extras === null ? signalled : Promise.race([signalled, extras.failed]);
  const cleanerThread = new CleanerThread((reason) =>
    env.log.error({ what: reason }, "the thread that compacts logs has failed"),
  );
  const { connectionsMax, diskReserveBytes: reserveBytes } = config;
  const openFiles = new OpenFiles({ env, pool: descriptorPool(), limit: openFilesLimit(), connectionsMax });
  const paths = [...new Set([config.metadataLogDir, ...config.logDirs])];
  const diskSpace = new DiskSpace({ env, paths, reserveBytes });
  const makeRoom = (): void => diskSpace.makeRoomToStart();
  const limitBytes = Math.floor(memoryLimitBytes() / (parent?.brokers ?? 1 + (extras?.ids.length ?? 0)));
  const sized = withMemoryBudget(config, env, limitBytes);
  const node = await startNode(sized, env, grpcPeers(peerTls), cleanerThread, tls, makeRoom).catch(
    (error: unknown) => {
      throw startError(error);
    },
  );
  limitGarbage(node.memory, limitBytes);
  diskSpace.start((path) => node.workingDirectory(path));
  node.problems.add(() => diskSpace.problems());
  const opened: { close(options: { drainMs: number }): Promise<void> }[] = [];
  parent?.report(() => ({ notReady: node.notReady(), warnings: node.problems.warnings() }));
  let listeners: NodeListeners;
  try {
    listeners = await openListeners(config, env, {
      node,
      opened,
      stopRequested,
      openFiles,
      peerTls,
      extras,
      sources,
    });
  } catch (error) {
    await extras?.stop();
    peerTls?.close();
    for (const one of opened) await one.close({ drainMs: 0 });
    await diskSpace.stop();
    await node.stop();
    // gRPC waits for each peer to close its connection, and one that never does would keep this process.
    setTimeout(() => process.exit(process.exitCode ?? 1), lingerMsMax).unref();
    throw startError(error);
  }
  if (listeners.http !== null) options.httpListens?.(listeners.http.address);
  env.log.info(summaryOf(sized, node, listeners), "node started");
  if (parent === null) watchStranded(node, new StrandedReplicas(config.nodeId, extras?.ids ?? [], env.log));
  const reason = await stopRequested;
  env.log.info({ reason }, "stopping");
  // The extra brokers may need this node's controller until they have ended.
  await Promise.all([node.leave(), extras?.stop()]);
  await Promise.all([listeners.kafka?.close({ drainMs }), listeners.schemas?.close()]);
  await diskSpace.stop();
  await node.stop();
  await listeners.peer.close();
  await listeners.http?.close();
  env.log.info({}, "stopped");
  exit(extras);
}

function hasHttpsProvider({ sasl }: NodeConfig): boolean {
  const all = [...sasl.values()].flatMap(({ mechanisms }) => mechanisms);
  return all.some((one) => one.name === "OAUTHBEARER" && one.oauth.jwksUrl.startsWith("https:"));
}

/** The limit of the container or systemd unit, or else the memory of the machine. */
function memoryLimitBytes(): number {
  return Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY);
}

/** `limitBytes` is this broker's part of the node's memory. */
function withMemoryBudget(config: NodeConfig, { log, metrics }: Env, limitBytes: number): NodeConfig {
  const memoryBudgetBytes = config.memoryBudgetBytes ?? defaultBudgetBytes(limitBytes);
  metrics.gauge("ottla_memory_limit_bytes", "This broker's share of the available memory").set(limitBytes);
  if (memoryBudgetBytes > limitBytes / 2) {
    const text =
      "ottla.memory.budget.bytes is more than half of this broker's memory; lower it, or add memory";
    log.warn({ memoryBudgetBytes, limitBytes }, text);
  }
  return { ...config, memoryBudgetBytes };
}

function watchStranded(node: RunningNode, stranded: StrandedReplicas): void {
  const timer = setInterval(() => {
    // Until the node is ready, its metadata may be old.
    if (node.notReady().length === 0 && !stranded.check(node.image)) clearInterval(timer);
  }, strandedCheckMs).unref();
}

function exit(extras: ExtraBrokers | null): never {
  const failure = extras?.failure ?? null;
  if (failure === null) process.exit();
  process.stderr.write(`ottla: ${failure.message}\n`);
  process.exit(failure instanceof ConfigError ? failure.exitCode : 1);
}

/** Null for a node that has only ever had one broker, which then loads none of that code. */
async function extraBrokersOf(config: NodeConfig, env: Env): Promise<ExtraBrokers | null> {
  const hadExtras = config.logDirs.some((path) => existsSync(extraBrokersFolder(path)));
  if (config.values.need("ottla.brokers.per.node") === 1 && !hadExtras) return null;
  const { ExtraBrokers } = await import("./extra-brokers.ts");
  return new ExtraBrokers(config, env.log, memoryLimitBytes());
}

function sourcesOf(options: NodeOptions): ConfigSources {
  let file: { name: string; text: string } | undefined;
  if (options.configFile !== null) {
    try {
      file = { name: options.configFile, text: readFileSync(options.configFile, "utf8") };
    } catch (error) {
      throw new ConfigError(
        `--config ${options.configFile} cannot be read: ${error instanceof Error ? error.message : error}`,
      );
    }
  }
  return {
    file,
    environment: options.environment,
    variables: options.variables,
    isMember: options.isMember,
    overrides: Object.entries(options.settings).map(([name, value]) => `${name}=${value}`),
  };
}

/** Adds each listener to `opened` as soon as it is open. */
async function openListeners(
  config: NodeConfig,
  env: Env,
  deps: {
    node: RunningNode;
    opened: { close(options: { drainMs: number }): Promise<void> }[];
    stopRequested: Promise<string>;
    openFiles: OpenFiles;
    peerTls: PeerTls | null;
    extras: ExtraBrokers | null;
    sources: ConfigSources;
  },
): Promise<NodeListeners> {
  const { node, opened, stopRequested, openFiles, extras } = deps;
  // First, so that a wrong store or key set stops the start before the logs are recovered.
  const security = await node.listenerSecurity();
  const notReady = (): readonly string[] => [...node.notReady(), ...(extras?.notReady() ?? [])];
  const refusals = new RefusalLog(env.clock, env.log, "refused HTTP connections: too many are open");
  const monitoring = config.httpListener && monitoringSecurity(config, env, node.tls);
  const http = config.httpListener
    ? await startHttpServer({
        ...config.httpListener,
        ...monitoring,
        allowedHosts: config.values.get("ottla.http.allowed.hosts") ?? [],
        ownHosts: config.listeners.map(({ advertisedHost }) => advertisedHost),
        notReady,
        warnings: () => [...node.problems.warnings(), ...(extras?.warnings() ?? [])],
        connectionsMax: openFiles.httpConnectionsMax,
        metrics: async () => {
          await node.brokerServer?.monitoring.beforeScrape();
          return env.metrics.expose();
        },
        timeline: node.timeline.source(node.incarnationId),
        onRefused: (limit) => refusals.add({ limit }),
      })
    : null;
  if (http !== null) opened.push(http);
  if (http?.isLocal === false && monitoring?.exposureWarning) env.log.warn({}, monitoring.exposureWarning);
  const peer = await startPeerServer({
    api: node.peer,
    nodeId: config.nodeId,
    ...config.peerListener,
    tls: deps.peerTls,
    log: env.log,
    process: env.host,
    isServing: () => notReady().length === 0,
  });
  opened.push(peer);
  node.onReadinessChange(() => peer.healthChanged());
  extras?.start(deps.sources, node.clusterId, () => peer.healthChanged());
  await recoverOrStop(env, node, { stopRequested, extras });
  const { broker } = node;
  const kafka =
    broker === null ? null : await openKafkaListeners(config, env, { broker, security, openFiles });
  if (kafka !== null) opened.push(kafka);
  const schemas =
    config.schemasListener === null
      ? null
      : await (await import("./schemas/registry-listener.ts")).openRegistry(config, env, node);
  if (schemas !== null) opened.push(schemas);
  await node.begin({
    schemas: schemas?.registered,
    listeners: config.listeners.map((listener) => ({
      name: listener.name,
      host: listener.advertisedHost,
      port:
        listener.advertisedPort ||
        (kafka?.addresses.find(({ name }) => name === listener.name)?.port ?? listener.port),
    })),
    peer: { host: config.peerAdvertised.host, port: config.peerAdvertised.port || peer.address.port },
  });
  return { kafka, peer, http, schemas };
}

/** A stop does not wait for the recovery of the logs: the next start begins it again. */
async function recoverOrStop(
  env: Env,
  node: RunningNode,
  { stopRequested, extras }: { stopRequested: Promise<string>; extras: ExtraBrokers | null },
): Promise<void> {
  const reason = await Promise.race([node.recover().then(() => null), stopRequested]);
  if (reason === null) return;
  env.log.info({ reason }, "stopping before the logs are recovered");
  await extras?.stop();
  exit(extras);
}

function openKafkaListeners(
  config: NodeConfig,
  env: Env,
  deps: { broker: NonNullable<RunningNode["broker"]>; security: BrokerSecurity; openFiles: OpenFiles },
): Promise<KafkaListeners> {
  const { broker, security, openFiles } = deps;
  return KafkaListeners.open({
    env,
    broker,
    security,
    listeners: config.listeners,
    requestBytesMax: config.requestBytesMax,
    connectionsMax: openFiles.clientConnectionsMax,
    onConnectionCount: (count) => openFiles.setConnectionCount(count),
    connectionsPerAddressMax: config.connectionsPerAddressMax,
    connectionIdleMs: config.connectionIdleMs,
  });
}

function stopReason({ stopRequested = stopSignal(), refused }: NodeOptions): Promise<string> {
  const fail = ({ message }: Error): string => {
    process.stderr.write(`ottla: ${message}\n`);
    process.exitCode = 2;
    return message;
  };
  return refused === undefined ? stopRequested : Promise.race([stopRequested, refused.then(fail)]);
}

function stopSignal(): Promise<string> {
  return new Promise((resolve) => {
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const)
      process.once(signal, () => resolve(signal));
    // A broker ends with the command that started it.
    if (process.env.OTTLA_CHILD === "1" && process.connected)
      process.once("disconnect", () => resolve("launcher gone"));
  });
}

function summaryOf(config: NodeConfig, node: RunningNode, { kafka, peer, http, schemas }: NodeListeners) {
  const textOf = ({ host, port }: HostPort): string => `${host}:${port}`;
  const roles = [...(config.isBroker ? ["broker"] : []), ...(config.isController ? ["controller"] : [])];
  return {
    roles: roles.join(","),
    cluster: node.clusterId,
    listeners: kafka?.addresses.map((address) => `${address.name}://${textOf(address)}`) ?? [],
    peers: textOf(peer.address),
    ...(http === null ? {} : { http: textOf(http.address) }),
    ...(schemas === null ? {} : { schemas: schemas.url }),
    logDirs: config.logDirs,
    flushPolicy: config.flushPolicy,
    memoryBudgetBytes: config.memoryBudgetBytes,
  };
}

/**
 * Turns errors that the user can solve, like a port in use or a folder without write permission, into a
 * ConfigError, which ends the command with exit code 2. Returns other errors unchanged.
 */
export function startError(error: unknown): unknown {
  if (error instanceof DiskError && error.code === "EACCES") return folderError(error);
  if (isDiskFull(error))
    return new ConfigError(`the disk is full (${error.message}); free some space there, or enlarge it`);
  if (typeof error !== "object" || error === null || !("code" in error) || error.code !== "EADDRINUSE")
    return error;
  const { address, port } = error as { address?: string; port?: number };
  return new ConfigError(
    `port ${port ?? "?"} on ${address ?? "?"} is in use; stop its process or choose another port`,
  );
}

function folderError({ path, cause }: DiskError): ConfigError {
  // Its permissions have to be changed on the last folder that exists.
  let existing = path;
  while (!existsSync(existing) && dirname(existing) !== existing) existing = dirname(existing);
  const folder = existing === path ? path : `${path} cannot be created: ${existing}`;
  if ((cause as { code?: unknown } | undefined)?.code === "EROFS")
    return new ConfigError(`${folder} is on a read-only file system; mount it read-write`);
  const user = process.getuid?.();
  const group = process.getgid?.();
  const text =
    user === undefined
      ? `${folder} cannot be written by this user; grant it write permission`
      : `${folder} cannot be written by user ${user}; chown ${user}:${group} it`;
  return new ConfigError(`${text}, or run as another user`);
}
