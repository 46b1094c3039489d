// test: the clusters that a shop is backed up from, each with three nodes and a schema registry.
import { freePort } from "../../base/real/free-ports.ts";
import { kafkaFrom } from "../../tools/bench/systems/apache-kafka.ts";
import { kafkaSettings, type Site } from "../moving/shop.ts";
import { fewPartitions } from "../operator/everything-at-work.ts";
import { runCommand } from "../process/command.ts";
import { runCluster } from "../process/running-cluster.ts";
import { until } from "../support/until.ts";

/** Disposing of it deletes `dataFolder`. */
export interface Source extends AsyncDisposable {
  readonly site: Site;
  readonly dataFolder: string;
  kill(id: number): Promise<void>;
  revive(id: number): Promise<void>;
}

export const ottlaSettings = {
  ...fewPartitions,
  "group.initial.rebalance.delay.ms": "0",
  "log.cleaner.backoff.ms": "500",
};

export async function startOttla(): Promise<Source> {
  const running = await runCluster({ brokers: 3, schemas: true, settings: ottlaSettings });
  const { cluster } = running;
  return {
    site: { bootstrap: cluster.bootstrap },
    dataFolder: cluster.folder.path,
    kill: (id) => cluster.kill(id),
    revive: async (id) => void cluster.startBroker(id),
    [Symbol.asyncDispose]: () => running[Symbol.asyncDispose](),
  };
}

export async function startKafka(folder: string): Promise<Source> {
  await using stack = new AsyncDisposableStack();
  const environment = { KAFKA_ANCHOR_HEAP: "-Xmx512m -XX:TieredStopAtLevel=1" };
  const settings = { ...kafkaSettings, "share.coordinator.state.topic.num.partitions": "3" };
  const kafka = stack.use(await kafkaFrom(null, folder)({ brokers: 3, settings, environment }));
  const { bootstrap } = kafka.connection;
  const listen = `127.0.0.1:${await freePort()}`;
  const registry = stack.use(runCommand(["schemas", "serve", "--bootstrap", bootstrap, "--listen", listen]));
  // Without brokers, it would be slow to stop.
  stack.defer(() => void process.kill(registry.pid, "SIGKILL"));
  const isUp = async () => (await fetch(`http://${listen}/subjects`)).ok;
  await until("the registry is up", isUp, { retriesErrors: true, intervalMs: 250, state: registry.output });
  const owned = stack.move();
  return {
    site: { bootstrap, schemaRegistry: `http://${listen}` },
    dataFolder: kafka.dataFolder!,
    kill: kafka.kill,
    revive: kafka.revive,
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}
