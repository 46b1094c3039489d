// Starts three brokers for the everyday load: with a second listener for TLS and SCRAM, or with a proxy
// between the brokers. Clients never use the proxy.

import { randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { freePort } from "../../../base/real/free-ports.ts";
import { Admin } from "../../../client/index.ts";
import type { System } from "../both-systems.ts";
import type { TlsFiles } from "../security/tls-files.ts";
import type { BenchCluster, BenchClusterOptions } from "../systems/bench-cluster.ts";
import type { DelayProxy } from "./delay-proxy.ts";
import { type Login, scramMechanism } from "./jobs.ts";

type Options = Pick<BenchClusterOptions, "settings" | "environment">;

const brokers = 3;
const at = (port: number): string => `127.0.0.1:${port}`;
const freePorts = (): Promise<number[]> => Promise.all(Array.from({ length: brokers }, () => freePort()));

/** The usual listener and the traffic between the brokers stay unencrypted. */
export async function startWithLogin(
  system: System,
  tls: TlsFiles,
  options: Options = {},
): Promise<BenchCluster & { login: Login }> {
  const addresses = (await freePorts()).map(at);
  const stores = tls.settings("SASL_SSL");
  const settingsOf: BenchClusterOptions["settingsOf"] = ({ id, kafka, peer }) => {
    const listeners = `PLAINTEXT://${kafka},SASL_SSL://${addresses[id - 1]}`;
    return {
      ...stores,
      listeners,
      "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT",
      "sasl.enabled.mechanisms": scramMechanism,
      ...(system.name === "kafka" && {
        listeners: `${listeners},CONTROLLER://${peer}`,
        // The name lets KafkaRoute choose another address for the brokers than for the clients.
        "advertised.listeners": listeners.replace("127.0.0.1", "localhost"),
        [`listener.name.sasl_ssl.${scramMechanism.toLowerCase()}.sasl.jaas.config`]:
          "org.apache.kafka.common.security.scram.ScramLoginModule required;",
      }),
    };
  };
  await using onFailure = new AsyncDisposableStack();
  const cluster = onFailure.use(await system.start({ ...options, brokers, settingsOf }));
  const caFile = stores["ssl.truststore.location"]!;
  const login = { bootstrap: addresses.join(","), caFile, username: "bench", password: randomUUID() };
  await using admin = new Admin(cluster.connection);
  await admin.alterUsers([{ name: login.username, password: login.password }]);
  onFailure.move();
  return { ...cluster, login };
}

export async function startOttlaBehind(
  system: System,
  proxy: DelayProxy,
  options: Options = {},
): Promise<BenchCluster> {
  const ports = await freePorts();
  const proxied = (await Promise.all(ports.map((port) => proxy.forward(port)))).map(at);
  const settingsOf: BenchClusterOptions["settingsOf"] = ({ id }, all) => {
    const voters = all.map((voter) => `${voter.id}@${proxied[voter.id - 1]}:${voter.directoryId}`);
    return {
      "ottla.peer.listener": at(ports[id - 1]!),
      "ottla.peer.advertised.listener": proxied[id - 1]!,
      "controller.quorum.voters": voters.join(","),
    };
  };
  return await system.start({ ...options, brokers, settingsOf });
}

/**
 * Decides how the Kafka brokers of `startWithLogin` reach each other. Advertised addresses are static, and a
 * second cluster would take minutes to warm up, so their JVMs get a hosts file in which localhost can change.
 * The controllers, which take no part in a write, always connect directly.
 */
export class KafkaRoute {
  readonly jvmFlags: string;
  readonly #file: string;

  constructor(folder: string) {
    this.#file = join(folder, "hosts");
    this.jvmFlags = `-Djdk.net.hosts.file=${this.#file} -Dsun.net.inetaddr.ttl=0`;
    this.#resolveTo("127.0.0.1");
  }

  /**
   * Affects only new connections, so the cluster must not have a topic yet. The brokers reconnect directly
   * once the result and the proxy are disposed of.
   */
  async through(proxy: DelayProxy, { connection }: BenchCluster): Promise<Disposable> {
    const host = "127.0.0.2";
    for (const address of connection.bootstrap.split(",")) {
      const port = Number(address.split(":")[1]);
      await proxy.forward(port, { host, port });
    }
    this.#resolveTo(host);
    return { [Symbol.dispose]: () => this.#resolveTo("127.0.0.1") };
  }

  #resolveTo(address: string): void {
    writeFileSync(this.#file, `${address} localhost\n127.0.0.1 ${hostname()}\n`);
  }
}
