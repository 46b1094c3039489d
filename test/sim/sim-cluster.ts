// test: the brokers of one run on machines of a simulated world.
import { type Uuid, uuidFromBytes } from "../../base/uuid.ts";
import type { TraceLine } from "../../base/virtual/trace.ts";
import { createVirtualWorld, type VirtualWorld } from "../../base/virtual/world.ts";
import { rackAwareSelector } from "../../services/config/broker-settings.ts";
import { resolveConfig } from "../../services/config/node-config.ts";
import type { PeerTap } from "../../services/peer/link-peers.ts";
import { olderListener, olderPort } from "./older-broker.ts";
import { machineIn, type Plan } from "./plan.ts";
import { secureListener, securePort } from "./secure-listener.ts";
import { dataPath, kafkaPort, SimNode, type SimNodeOptions, secondPath } from "./sim-node.ts";

export interface SimClusterOptions {
  plan: Plan;
  onTrace?: TraceLine | undefined;
  tap: PeerTap;
  onNodeFailure: SimNodeOptions["onNodeFailure"];
}

export class SimCluster {
  readonly world: VirtualWorld;
  readonly nodes: SimNode[];
  readonly bootstrap: string;
  /** For clients of the older protocol of transactions, if the plan has any. */
  readonly olderBootstrap: string;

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
    const directoryIds = Array.from({ length: plan.brokers }, () => uuidFromBytes(random.bytes(16)));
    this.nodes = directoryIds.map((directoryId, index) => {
      const config = configOf(plan, { id: index + 1, clusterId, directoryIds });
      return new SimNode({ world, config, directoryId, tap, onNodeFailure });
    });
    this.bootstrap = this.nodes.map(({ name }) => `${name}:${kafkaPort}`).join(",");
    this.olderBootstrap = this.nodes.map(({ name }) => `${name}:${olderPort}`).join(",");
    for (const { machine } of this.nodes) Object.assign(machine.disk.faults, plan.disk);
  }

  node(id: number): SimNode {
    return this.nodes[id - 1]!;
  }
}

function configOf(plan: Plan, at: { id: number; clusterId: Uuid; directoryIds: readonly Uuid[] }) {
  const { id, clusterId, directoryIds } = at;
  const machine = machineIn(plan, id);
  const voters = directoryIds
    .slice(0, plan.voters)
    .map((directoryId, index) => `${index + 1}@n${index + 1}:1:${directoryId}`);
  const settings: Record<string, string> = {
    "node.id": String(id),
    "cluster.id": clusterId,
    "process.roles": id <= plan.voters || plan.changesVoters ? "broker,controller" : "broker",
    listeners: `PLAINTEXT://n${id}:${kafkaPort}`,
    ...(plan.transactions?.isOlderProtocol === true ? olderListenerOf(id) : {}),
    ...(plan.hasLogins && {
      listeners: `PLAINTEXT://n${id}:${kafkaPort},${secureListener}://n${id}:${securePort}`,
    }),
    "controller.quorum.voters": voters.join(","),
    "ottla.peer.listener": `n${id}:1`,
    "log.dirs": plan.directories === 2 ? `${dataPath},${secondPath}` : dataPath,
    "broker.rack": `rack-${machine % 2}`,
    "replica.selector.class": rackAwareSelector,
    ...plan.settings,
  };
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
