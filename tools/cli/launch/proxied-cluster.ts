// A development cluster whose connections, between brokers and from clients, go through a proxy that
// can block each direction. The proxy for port P listens on P + 3. HTTP has no proxy, so that an isolated
// broker can still be observed.
import { existsSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { createServer, connect as dial, type Server, type Socket } from "node:net";
import type { BrokerEntry } from "./cluster-folder.ts";
import { DevCluster, type DevClusterOptions } from "./dev-cluster.ts";
import { portsOf } from "./ports.ts";

const host = "127.0.0.1";
const proxied = (address: string): string => `${host}:${Number(address.split(":")[1]) + 3}`;

export interface ProxiedCluster {
  readonly cluster: DevCluster;
  readonly proxy: OneWayProxy;
  /** Addresses for clients: those of the proxies. */
  readonly bootstrap: string;
  /** Stops the brokers, then the proxies. */
  close(): Promise<void>;
}

/** Like DevCluster.start it does not wait until the brokers are ready. */
export async function startProxiedCluster(
  options: Omit<DevClusterOptions, "settingsOf">,
): Promise<ProxiedCluster> {
  let known: readonly BrokerEntry[] = [];
  const proxy = new OneWayProxy((from, to) =>
    socketOwner(new Map(known.map(({ pid, id }) => [pid, id])), from, to),
  );
  const settingsOf = (broker: BrokerEntry, all: readonly BrokerEntry[]) => {
    known = all;
    const voters = all.map((voter) => `${voter.id}@${proxied(voter.peer)}:${voter.directoryId}`);
    return {
      "advertised.listeners": `PLAINTEXT://${proxied(broker.kafka)}`,
      "ottla.peer.advertised.listener": proxied(broker.peer),
      "controller.quorum.voters": voters.join(","),
    };
  };
  try {
    for (let id = 1; id <= options.brokers; id++) {
      const { kafka, peer } = portsOf(options.firstPort, id);
      for (const port of [kafka, peer]) await proxy.listen(port + 3, port, id);
    }
    const cluster = await DevCluster.start({ ...options, settingsOf });
    const bootstrap = known.map((broker) => proxied(broker.kafka)).join(",");
    const close = async (): Promise<void> => {
      proxy.restoreAll();
      await cluster.stop();
      await proxy.close();
    };
    return { cluster, proxy, bootstrap, close };
  } catch (error) {
    await proxy.close();
    throw error;
  }
}

interface Flow {
  from: number;
  to: number;
  source: Socket;
}

export class OneWayProxy {
  readonly #servers: Server[] = [];
  readonly #flows = new Set<Flow>();
  readonly #cuts = new Set<string>();
  readonly #whoConnects: (port: number, toPort: number) => number;

  /** `whoConnects` returns the broker that owns the local port of a connection; 0 for clients. */
  constructor(whoConnects: (port: number, toPort: number) => number) {
    this.#whoConnects = whoConnects;
  }

  /** Listens on `port` and forwards to `target`, where broker `to` listens. */
  async listen(port: number, target: number, to: number): Promise<void> {
    const server = createServer({ pauseOnConnect: true }, (incoming) => {
      const from = this.#whoConnects(incoming.remotePort ?? 0, port);
      const outgoing = dial({ host: "127.0.0.1", port: target });
      this.#join(incoming, outgoing, { from, to });
    });
    await new Promise<void>((resolve, reject) => {
      server.once("error", reject);
      server.listen(port, "127.0.0.1", () => resolve());
    });
    this.#servers.push(server);
  }

  #join(incoming: Socket, outgoing: Socket, { from, to }: { from: number; to: number }): void {
    const there = { from, to, source: incoming };
    const back = { from: to, to: from, source: outgoing };
    for (const [flow, target] of [
      [there, outgoing],
      [back, incoming],
    ] as const) {
      this.#flows.add(flow);
      flow.source.setNoDelay(true);
      flow.source.on("data", (bytes) => {
        if (!target.write(bytes)) flow.source.pause();
      });
      target.on("drain", () => this.#pauseOrResume(flow));
      flow.source.on("end", () => target.end());
      flow.source.on("error", () => {});
      flow.source.on("close", () => {
        this.#flows.delete(flow);
        target.destroy();
      });
    }
    for (const flow of [there, back]) this.#pauseOrResume(flow);
  }

  #pauseOrResume(flow: Flow): void {
    if (this.#cuts.has(`${flow.from}>${flow.to}`)) flow.source.pause();
    else flow.source.resume();
  }

  #applyCuts(): void {
    for (const flow of this.#flows) this.#pauseOrResume(flow);
  }

  /**
   * Blocks the direction from `from` to `to`. Connections stay open, and the bytes arrive after `restoreAll`.
   */
  cut(from: number, to: number): void {
    this.#cuts.add(`${from}>${to}`);
    this.#applyCuts();
  }

  restoreAll(): void {
    this.#cuts.clear();
    this.#applyCuts();
  }

  /** Open connections as "from>to". */
  get links(): Set<string> {
    return new Set([...this.#flows].map(({ from, to }) => `${from}>${to}`));
  }

  async close(): Promise<void> {
    for (const { source } of this.#flows) source.destroy();
    await Promise.all(this.#servers.map((server) => new Promise((resolve) => server.close(resolve))));
  }
}

/**
 * The id of the process in `processes` that has a connection from local port `from` to port `to`; 0 if there
 * is none. Linux shows this in /proc; on other systems the result is 0.
 */
function socketOwner(processes: ReadonlyMap<number, number>, from: number, to: number): number {
  const inode = existsSync("/proc/net/tcp") ? inodeOf(from, to) : null;
  if (inode === null) return 0;
  for (const [pid, id] of processes) if (holds(pid, `socket:[${inode}]`)) return id;
  return 0;
}

function inodeOf(from: number, to: number): string | null {
  const hex = (port: number): string => port.toString(16).toUpperCase().padStart(4, "0");
  for (const line of readFileSync("/proc/net/tcp", "utf8").split("\n")) {
    const columns = line.trim().split(/\s+/);
    if (columns[1]?.endsWith(`:${hex(from)}`) && columns[2]?.endsWith(`:${hex(to)}`))
      return columns[9] ?? null;
  }
  return null;
}

function holds(pid: number, name: string): boolean {
  try {
    return readdirSync(`/proc/${pid}/fd`).some((descriptor) => {
      try {
        return readlinkSync(`/proc/${pid}/fd/${descriptor}`) === name;
      } catch {
        return false;
      }
    });
  } catch {
    return false;
  }
}
