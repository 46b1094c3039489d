// adapter: `ottla bench cores`: a node with several brokers (ottla.brokers.per.node) compared with a node
// with one. The controller is a separate process, so that its CPU time, the serial share, can be measured.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import { type Bench, compareSides } from "../../bench/compare.ts";
import { until } from "../../bench/interruption.ts";
import { cpuSecondsOf, cpuSecondsOfAll, listeningProcess } from "../../bench/measure/machine.ts";
import type { BenchRow, Measurement } from "../../bench/measure/row.ts";
import { nameOf, type ProduceShape, produceTo, throughput, unitOf } from "../../bench/produce.ts";
import { kafkaAt } from "../../bench/systems/clusters.ts";
import { withTopic } from "../../bench/topics.ts";
import { BrokerProcess, notReady } from "../launch/broker-process.ts";
import { freeFirstPort, portsOf } from "../launch/ports.ts";
import { wholeNumber } from "../options/options.ts";
import { UsageError } from "../usage-error.ts";
import { type BenchCommandOptions, chosen, policies, runBench, withFlush } from "./run.ts";

const host = "127.0.0.1";
const readyMs = 60_000;
const stopMs = 25_000;
const partitionsPerBroker = 3;

interface CoresOptions extends BenchCommandOptions {
  brokers: number;
  flush: string;
  batch: string;
}

export function addCoresCommand(bench: Command): void {
  withFlush(bench.command("cores"), "os")
    .description("throughput of a node with several brokers compared with one, and the serial share (Linux)")
    .option("--brokers <n>", "brokers on the node", wholeNumber(2, 64), 2)
    .option("--batch <size,...>", "16, 64 (KiB of 1 KiB records) or single", "16,single")
    .action(benchCores);
}

function benchCores(options: CoresOptions, command: Command): Promise<void> {
  if (options.against !== undefined || options.kafka !== undefined)
    throw new UsageError("bench cores compares Ottla with itself, so leave out --kafka and --against");
  const batches = chosen(options.batch, ["16", "64", "single"] as const, "--batch");
  const flushPolicies = chosen(options.flush, policies, "--flush");
  return runBench(options, command, async (bench) => {
    const rows: BenchRow[] = [];
    for (const flush of flushPolicies) {
      await using several = await startNode(options, options.brokers, flush);
      await using one = await startNode(options, 1, flush);
      for (const batch of batches) {
        const shape = { batch, replicas: 1, partitions: partitionsPerBroker * options.brokers, flush };
        const name = `${options.brokers} brokers on a node, ${nameOf(shape)}`;
        const head = { name, unit: unitOf(batch), flush, isLowerBetter: false };
        const sides = [
          { name: "ottla", measure: async () => ({ row: await measure(bench, several, shape) }) },
          { name: "one broker", measure: async () => ({ row: await measure(bench, one, shape) }) },
        ] as const;
        rows.push(...(await compareSides(bench, { row: head }, sides)));
      }
    }
    return rows;
  });
}

interface BenchNode extends AsyncDisposable {
  readonly bootstrap: string;
  readonly folder: string;
  readonly controllerPid: number;
  readonly brokerPids: ReadonlyMap<number, number>;
}

async function measure(bench: Bench, node: BenchNode, shape: ProduceShape): Promise<Measurement> {
  const running = await kafkaAt({ bootstrap: node.bootstrap });
  const cluster = {
    ...running,
    system: "ottla",
    dataFolder: node.folder,
    pids: () => node.brokerPids,
  } as const;
  const pids = [node.controllerPid, ...node.brokerPids.values()];
  const cpuSeconds = () => ({ serial: cpuSecondsOf(node.controllerPid), all: cpuSecondsOfAll(pids) });
  return withTopic(cluster, shape, async (topic) => {
    const before = cpuSeconds();
    const { value, also } = throughput(await produceTo(bench, cluster, topic, shape), shape.batch);
    const after = cpuSeconds();
    const share = (after.serial - before.serial) / (after.all - before.all);
    return { value, also: { ...also, "serial share %": 100 * share } };
  });
}

async function startNode(options: CoresOptions, brokers: number, flush: string): Promise<BenchNode> {
  const first = await freeFirstPort(host, brokers + 1);
  const folder = mkdtempSync(join(options.data, "ottla-bench-"));
  const start = (id: number, own: readonly string[]): BrokerProcess => {
    const { kafka, peer, http } = portsOf(first, id);
    const settings = [
      `node.id=${id}`,
      "cluster.id=5L6g3nShT-eMCtK--X86sw",
      `controller.quorum.voters=1@${host}:${portsOf(first, 1).peer}`,
      `listeners=PLAINTEXT://${host}:${kafka}`,
      `ottla.peer.listener=${host}:${peer}`,
      `ottla.http.listener=${host}:${http}`,
      `log.dirs=${join(folder, String(id))}`,
      `ottla.flush.policy=${flush}`,
    ];
    const properties = join(folder, `${id}.properties`);
    writeFileSync(properties, [...settings, ...own].join("\n"));
    const environment: Record<string, string> = options.built ? { OTTLA_BUILT: "1" } : {};
    return BrokerProcess.start({ id, properties, log: join(folder, `${id}.log`), environment });
  };
  const controller = start(1, ["process.roles=controller"]);
  const node = start(2, ["process.roles=broker", `ottla.brokers.per.node=${brokers}`]);
  const remove = (): void => {
    for (const one of [node, controller]) one.signal("SIGKILL");
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  };
  // An interrupted benchmark exits without unwinding.
  process.once("exit", remove);
  const stop = async (): Promise<void> => {
    await node.stop(stopMs);
    await controller.stop(stopMs);
    process.off("exit", remove);
    remove();
  };
  try {
    const http = `${host}:${portsOf(first, 2).http}`;
    await until(
      `a node with ${brokers} brokers is ready`,
      readyMs,
      async () => (await notReady(http)) === null,
    );
  } catch (error) {
    await stop();
    throw error;
  }
  const ports = Array.from({ length: brokers }, (_, index) => portsOf(first, 2 + index).kafka);
  return {
    bootstrap: `${host}:${ports[0]}`,
    folder,
    controllerPid: controller.pid,
    brokerPids: new Map(ports.map((port) => [port, listeningProcess(port) ?? 0])),
    [Symbol.asyncDispose]: stop,
  };
}
