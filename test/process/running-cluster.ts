// test: a cluster of broker processes on free ports, with or without proxies between them, in a temporary
// folder that is removed at the end of the test.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import { Admin } from "../../client/index.ts";
import { DevCluster, type DevClusterOptions } from "../../tools/cli/launch/dev-cluster.ts";
import { type OneWayProxy, startProxiedCluster } from "../../tools/cli/launch/proxied-cluster.ts";
import { until } from "../support/until.ts";

/** A folder that is removed at the end of its scope, after later resources of that scope were disposed. */
export function temporaryFolder(name: string): Disposable & { path: string } {
  const path = mkdtempSync(join(tmpdir(), name));
  return { path, [Symbol.dispose]: () => rmSync(path, { recursive: true, force: true }) };
}

export interface RunningCluster extends AsyncDisposable {
  cluster: DevCluster;
  admin: Admin;
}

export async function runCluster(options: {
  brokers: number;
  settings?: Readonly<Record<string, string>>;
  firstPort?: number;
  settingsOf?: DevClusterOptions["settingsOf"];
  environment?: Readonly<Record<string, string>>;
  launcherOf?: DevClusterOptions["launcherOf"];
  /** Serve the schema registry. */
  schemas?: boolean;
  /** A folder that is kept; by default a temporary one. */
  path?: string;
}): Promise<RunningCluster> {
  const path = options.path ?? mkdtempSync(join(tmpdir(), "ottla-test-"));
  const cluster = await DevCluster.start({
    path,
    brokers: options.brokers,
    firstPort: options.firstPort ?? (await freeFirstPort("127.0.0.1", options.brokers)),
    settings: options.settings ?? {},
    settingsOf: options.settingsOf ?? (() => ({})),
    environment: options.environment ?? {},
    schemas: options.schemas ?? false,
    ...(options.launcherOf === undefined ? {} : { launcherOf: options.launcherOf }),
  });
  try {
    await cluster.ready({ timeoutMs: 60_000 });
  } catch (error) {
    await cluster.stop();
    throw error;
  }
  const admin = new Admin({ bootstrap: cluster.bootstrap });
  return {
    cluster,
    admin,
    async [Symbol.asyncDispose]() {
      await admin.close();
      await cluster.stop();
      if (options.path === undefined) rmSync(path, { recursive: true, force: true });
    },
  };
}

/** Creates a topic, and waits until all its replicas are in sync. */
export async function createTopic(
  admin: Admin,
  name: string,
  partitions: number,
  replicationFactor: number,
): Promise<void> {
  await admin.createTopics([{ name, partitions, replicationFactor }]);
  await inSync(admin, name, replicationFactor);
}

/** Waits until every partition of the topic has a leader and so many in-sync replicas. */
export async function inSync(admin: Admin, name: string, replicas: number): Promise<void> {
  let partitions: readonly { leader: number; isr: readonly number[] }[] = [];
  const isInSync = async () => {
    partitions = (await admin.describeTopics([name]))[0]!.partitions;
    return (
      partitions.length > 0 && partitions.every(({ leader, isr }) => leader >= 0 && isr.length === replicas)
    );
  };
  await until(`${name} is in sync`, isInSync, {
    retriesErrors: true,
    state: () => JSON.stringify(partitions),
  });
}

/** Waits until all replicas of all topics, including the internal ones, are in sync. */
export async function allInSync(admin: Admin): Promise<void> {
  let behind: string[] = [];
  const areInSync = async () => {
    const listed = await admin.listTopics({ internal: true });
    const topics = await admin.describeTopics(listed.map(({ name }) => name));
    behind = topics
      .filter(({ partitions }) => partitions.some(({ isr, replicas }) => isr.length < replicas.length))
      .map(({ name }) => name);
    return behind.length === 0;
  };
  await until("all replicas are in sync", areInSync, {
    retriesErrors: true,
    intervalMs: 100,
    state: () => `${behind}`,
  });
}

export interface ProxiedCluster extends RunningCluster {
  proxy: OneWayProxy;
  /** The addresses of the proxies, for clients. */
  bootstrap: string;
}

export async function runProxiedCluster(options: {
  brokers: number;
  settings?: Readonly<Record<string, string>>;
  environment?: Readonly<Record<string, string>>;
  /** A folder that is kept; by default a temporary one. */
  path?: string;
}): Promise<ProxiedCluster> {
  const path = options.path ?? mkdtempSync(join(tmpdir(), "ottla-test-"));
  const { cluster, proxy, bootstrap, close } = await startProxiedCluster({
    ...options,
    path,
    firstPort: await freeFirstPort("127.0.0.1", options.brokers),
    settings: options.settings ?? {},
  });
  try {
    await cluster.ready({ timeoutMs: 60_000 });
  } catch (error) {
    await close();
    throw error;
  }
  const admin = new Admin({ bootstrap });
  return {
    cluster,
    admin,
    proxy,
    bootstrap,
    async [Symbol.asyncDispose]() {
      proxy.restoreAll();
      await admin.close();
      await close();
      if (options.path === undefined) rmSync(path, { recursive: true, force: true });
    },
  };
}
