// test: one broker of the simulation: the real node with its real Kafka listeners, on a simulated machine,
// restarted many times. Does what services/start.ts does for a process: if the start fails, the process ends.
import type { Env } from "../../base/ports/env.ts";
import type { Links } from "../../base/ports/links.ts";
import type { ObjectStore } from "../../base/ports/object-store.ts";
import type { CutMode } from "../../base/virtual/file-content.ts";
import { RevokedError } from "../../base/virtual/life.ts";
import type { VirtualNode } from "../../base/virtual/node.ts";
import type { VirtualWorld } from "../../base/virtual/world.ts";
import { writeIdentity } from "../../cluster/log/directories/directory-identity.ts";
import { registryListener } from "../../cluster/metadata/schema-registry.ts";
import type { GatedBroker } from "../../proto/broker-api.ts";
import type { Peers } from "../../proto/peer/peer-api.ts";
import type { NodeConfig } from "../../services/config/node-config.ts";
import { KafkaListeners } from "../../services/kafka/listeners.ts";
import { type RunningNode, startNode } from "../../services/node.ts";
import { type PeerTap, peersOver, servePeers } from "../../services/peer/link-peers.ts";
import {
  asOlderBroker,
  callingWithoutEchoes,
  olderListener,
  servingWithoutEchoes,
  withoutCallStreams,
} from "./older-broker.ts";

export const kafkaPort = 9092;
export const dataPath = "/data";
/** The second log directory, if the plan has one. */
export const secondPath = "/data2";
const drainMs = 500;

export interface SimNodeOptions {
  world: VirtualWorld;
  config: NodeConfig;
  directoryId: string;
  /** Of its machine. Default: "n" and the node's id. */
  name?: string;
  /** The share of its processes that speak Raft as the first three releases did. Default: 0. */
  olderRaftShare?: number;
  tap: PeerTap;
  /** Changes how a process presents itself to clients. */
  present?(broker: GatedBroker): GatedBroker;
  /** Opens the store that ottla.remote.url names. */
  openStore?: ((node: SimNode, env: Env) => ObjectStore) | undefined;
  /** A start or a stop of the node failed. */
  onNodeFailure: (failure: { node: SimNode; kind: "startFailed" | "stopFailed"; error: unknown }) => void;
}

/** Links know machines and services only, so the port becomes part of the service's name. */
function atPort(links: Links, port: number): Links {
  return {
    listen: (service, onLink) => links.listen(`${service}@${port}`, onLink),
    open: (to, service, options) => links.open(to, `${service}@${port}`, options),
  };
}

export class SimNode {
  readonly id: number;
  readonly name: string;
  readonly machine: VirtualNode;
  /** The settings. A process reads them when it starts. */
  config: NodeConfig;
  /** Null while the process is down, and until its log directories are open. */
  running: RunningNode | null = null;
  /** Rises with each start, so that checkers can tell processes apart. */
  lives = 0;
  /** True during a controlled shutdown. */
  isLeaving = false;
  /** The node whose disk this process was started with; it must refuse that disk. */
  foreignDiskOf: SimNode | null = null;
  readonly #options: SimNodeOptions;
  #listeners: KafkaListeners[] = [];
  #isFormatted = false;

  constructor(options: SimNodeOptions) {
    this.#options = options;
    this.id = options.config.nodeId;
    this.config = options.config;
    this.name = options.name ?? `n${this.id}`;
    this.machine = options.world.addNode(this.name);
    this.machine.onCrash = () => {
      this.running = null;
      this.#listeners = [];
      this.isLeaving = false;
      this.foreignDiskOf = null;
    };
  }

  get isUp(): boolean {
    return this.machine.isUp;
  }

  /** Starts a process; `running` is set once its log directories are open. */
  start(): void {
    this.lives++;
    this.#begin(this.machine.start());
  }

  /** Starts a process with the disk of another machine, which must be down. */
  startWithDiskOf(other: SimNode): void {
    this.lives++;
    this.foreignDiskOf = other;
    this.#begin(this.machine.start(other.machine.disk));
  }

  #begin(env: Env): void {
    const life = this.lives;
    const { openStore } = this.#options;
    this.#run(openStore ? { ...env, openStore: async () => openStore(this, env) } : env).catch(
      (error: unknown) => {
        if (error instanceof RevokedError || life !== this.lives) return;
        this.#options.onNodeFailure({ node: this, kind: "startFailed", error });
        this.machine.crash({ kind: "process" });
      },
    );
  }

  async #run(env: Env): Promise<void> {
    const { directoryId, tap, olderRaftShare = 0 } = this.#options;
    const { config } = this;
    const { port } = config.peerListener;
    const { name } = this;
    const { links } = this.machine;
    if (!this.#isFormatted) {
      const identity = { clusterId: config.clusterId!, nodeId: this.id, directoryId };
      await writeIdentity(env.disk, dataPath, identity);
      this.#isFormatted = true;
    }
    const peers: Peers = {
      connect: (address) =>
        peersOver({ links: atPort(links, address.port), env, name, tap }).connect(address),
    };
    const isOlder = olderRaftShare > 0 && env.random.float() < olderRaftShare;
    const node = await startNode(config, env, isOlder ? callingWithoutEchoes(peers) : peers);
    if (this.foreignDiskOf !== null) throw new Error("it accepted the disk of another node");
    this.running = node;
    const peer = isOlder ? servingWithoutEchoes(node.peer) : node.peer;
    servePeers(env.random.float() < 0.25 ? withoutCallStreams(peer) : peer, {
      links: atPort(links, port),
      env,
      name,
      tap,
    });
    const listeners = config.listeners.map((one) => {
      return { name: one.name, protocol: one.protocol, host: name, port: one.port };
    });
    if (node.broker !== null) {
      const security = await node.listenerSecurity();
      for (const one of listeners) {
        const present = one.name === olderListener ? asOlderBroker : this.#options.present;
        const broker = present?.(node.broker) ?? node.broker;
        this.#listeners.push(
          await KafkaListeners.open({ ...config, env, broker, security, listeners: [one] }),
        );
      }
    }
    const schemas = config.schemasListener
      ? [registryListener(false, name, config.schemasListener.port)]
      : undefined;
    await node.begin({ listeners, schemas, peer: { host: name, port } });
  }

  /** Does what SIGTERM does. Afterwards the process is down. */
  stop(): void {
    const { running, lives } = this;
    const listeners = this.#listeners;
    if (running === null || this.isLeaving) return;
    this.isLeaving = true;
    const leave = async (): Promise<void> => {
      await running.leave();
      await Promise.all(listeners.map((one) => one.close({ drainMs })));
      await running.stop();
    };
    const end = (): void => {
      if (this.lives === lives && this.isUp) this.machine.crash({ kind: "process" });
    };
    leave().then(end, (error: unknown) => {
      if (error instanceof RevokedError || lives !== this.lives) return;
      this.#options.onNodeFailure({ node: this, kind: "stopFailed", error });
      end();
    });
  }

  crash(options: { kind: "process" | "power"; cutMode?: CutMode }): void {
    this.machine.crash(options);
  }

  /** Replaces the second disk with an empty one; the machine must be down. */
  loseSecondDisk(): void {
    if (this.machine.disk.names.find(secondPath) !== null) this.machine.disk.losePath(secondPath);
  }

  /** Replaces the disk with an empty one; the machine must be down. */
  loseDisk(): void {
    this.machine.disk.lose();
  }
}
