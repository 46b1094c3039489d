// test: the brokers of one run on machines of a simulated world.
import { type Uuid, uuidFromBytes } from "../../base/uuid.ts";
import type { TraceLine } from "../../base/virtual/trace.ts";
import { createVirtualWorld, type VirtualWorld } from "../../base/virtual/world.ts";
import { rackAwareSelector } from "../../services/config/broker-settings.ts";
import { type NodeConfig, resolveConfig } from "../../services/config/node-config.ts";
import type { PeerTap } from "../../services/peer/link-peers.ts";
import { olderListener, olderPort } from "./older-broker.ts";
import { machineIn, type Plan } from "./plan.ts";
import { secureListener, securePort } from "./secure-listener.ts";
import { dataPath, kafkaPort, SimNode, type SimNodeOptions, secondPath } from "./sim-node.ts";
import { aimOf } from "./subjects.ts";
import { RemoteStore } from "./tiered/remote-store.ts";

export interface SimClusterOptions {
  plan: Plan;
  onTrace?: TraceLine | undefined;
  tap: PeerTap;
  onNodeFailure: SimNodeOptions["onNodeFailure"];
}

interface Addresses {
  readonly peerPorts: Map<number, number>;
  voterIds: readonly number[];
}

export class SimCluster {
  readonly world: VirtualWorld;
  readonly nodes: SimNode[];
  /** The nodes without the dedicated controllers. */
  readonly brokers: SimNode[];
  /** The operator's settings: each node's peer port, and the ids in controller.quorum.voters. */
  readonly addresses: Addresses;
  readonly bootstrap: string;
  /** For clients of the older protocol of transactions, if the plan has any. */
  readonly olderBootstrap: string;
  /** The bucket of tiered topics, if the plan has any. */
  readonly remote: RemoteStore | null;
  readonly #configOf: (id: number) => NodeConfig;

  constructor({ plan, onTrace, tap, onNodeFailure }: SimClusterOptions) {
    const world = createVirtualWorld({
      seed: plan.seed,
      logLevel: "info",
      logLinesMax: 400,
      ...(onTrace === undefined ? {} : { onTrace }),
    });
    this.world = world;
    Object.assign(world.fabric.settings, plan.network);
    const random = world.random.fork("identities");
    const clusterId = uuidFromBytes(random.bytes(16));
    const firstVoter = plan.hasDedicatedControllers ? plan.brokers + 1 : 1;
    const voterIds = Array.from({ length: plan.voters }, (_, index) => firstVoter + index);
    const addresses: Addresses = { peerPorts: new Map(), voterIds };
    this.addresses = addresses;
    const length = Math.max(plan.brokers, ...voterIds);
    const directoryIds = Array.from({ length }, () => uuidFromBytes(random.bytes(16)));
    this.#configOf = (id) => configOf(plan, { id, clusterId, directoryIds, addresses });
    this.remote = plan.tiered && new RemoteStore(world);
    const openStore = this.remote?.open.bind(this.remote);
    this.nodes = directoryIds.map((directoryId, index) => {
      const config = this.#configOf(index + 1);
      // Earlier releases do not outlast a port that drops connections.
      const olderRaftShare = plan.hasLastingFault ? 0 : 0.2;
      return new SimNode({ world, config, directoryId, olderRaftShare, tap, openStore, onNodeFailure });
    });
    this.brokers = this.nodes.slice(0, plan.brokers);
    this.bootstrap = this.brokers.map(({ name }) => `${name}:${kafkaPort}`).join(",");
    this.olderBootstrap = this.brokers.map(({ name }) => `${name}:${olderPort}`).join(",");
    for (const { machine } of this.nodes) Object.assign(machine.disk.faults, plan.disk);
  }

  /** Writes `addresses` into the settings of every node, for its next start. */
  applyAddresses(): void {
    for (const node of this.nodes) {
      const { voters, peerListener, peerAdvertised } = this.#configOf(node.id);
      node.config = { ...node.config, voters, peerListener, peerAdvertised };
    }
  }

  node(id: number): SimNode {
    return this.nodes[id - 1]!;
  }
}

function configOf(
  plan: Plan,
  at: { id: number; clusterId: Uuid; directoryIds: readonly Uuid[]; addresses: Addresses },
) {
  const { id, clusterId, directoryIds, addresses } = at;
  const isBroker = id <= plan.brokers;
  const isController = !plan.hasDedicatedControllers && (id <= plan.voters || plan.changesVoters);
  const machine = isBroker ? machineIn(plan, id) : id;
  const addressOf = (one: number): string => `n${one}:${addresses.peerPorts.get(one) ?? 1}`;
  const voters = addresses.voterIds.map((one) => `${one}@${addressOf(one)}:${directoryIds[one - 1]}`);
  const settings: Record<string, string> = {
    "node.id": String(id),
    "cluster.id": clusterId,
    "process.roles": isController ? "broker,controller" : isBroker ? "broker" : "controller",
    listeners: `PLAINTEXT://n${id}:${kafkaPort}`,
    ...(plan.transactions?.isOlderProtocol === true ? olderListenerOf(id) : {}),
    ...(plan.hasLogins && {
      listeners: `PLAINTEXT://n${id}:${kafkaPort},${secureListener}://n${id}:${securePort}`,
    }),
    "controller.quorum.voters": voters.join(","),
    "ottla.peer.listener": addressOf(id),
    "log.dirs": plan.directories === 2 ? `${dataPath},${secondPath}` : dataPath,
    // With two racks, a slow node that is alone in its rack would stay in sync.
    "broker.rack": `rack-${machine % (aimOf(plan.seed) === "slow" ? 3 : 2)}`,
    "replica.selector.class": rackAwareSelector,
    ...plan.settings,
  };
  if (!isBroker) delete settings.listeners;
  const config = resolveConfig({
    environment: {},
    overrides: Object.entries(settings).map(([name, value]) => `${name}=${value}`),
  });
  return { ...config, parentId: machine === id ? null : machine };
}

function olderListenerOf(id: number): Record<string, string> {
  return {
    listeners: `PLAINTEXT://n${id}:${kafkaPort},${olderListener}://n${id}:${olderPort}`,
    "listener.security.protocol.map": `PLAINTEXT:PLAINTEXT,${olderListener}:PLAINTEXT`,
  };
}
