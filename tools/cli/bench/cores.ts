// `ottla bench cores`: a node with several brokers (ottla.brokers.per.node) compared with a node
// with one. The controller is a separate process, so that its CPU time, the serial share, can be measured.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import { freeFirstPort } from "../../../base/real/free-ports.ts";
import { scratchFolder } from "../../bench/child.ts";
import { type Bench, compare, inSequence } from "../../bench/compare.ts";
import { until } from "../../bench/interruption.ts";
import { cpuSecondsOf, cpuSecondsOfAll, listeningProcess } from "../../bench/measure/machine.ts";
import type { Measurement } from "../../bench/measure/row.ts";
import { type ProduceShape, produceTo, throughput, throughputHead } from "../../bench/produce.ts";
import type { BenchCluster } from "../../bench/systems/bench-cluster.ts";
import { runningCluster } from "../../bench/systems/clusters.ts";
import { withTopic } from "../../bench/topics.ts";
import { BrokerProcess, notReady } from "../launch/broker-process.ts";
import { portsOf } from "../launch/ports.ts";
import { wholeNumber } from "../options/options.ts";
import { UsageError } from "../usage-error.ts";
import { runBench } from "./measure.ts";
import { chosen, flushOf, type Options, withFlush } from "./options.ts";

const host = "127.0.0.1";
const readyMs = 60_000;
const stopMs = 25_000;
const partitionsPerBroker = 3;

type CoresOptions = Options<{ brokers: number; batch: string }>;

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
  const flushPolicies = flushOf(options);
  return runBench(options, command, (bench) =>
    inSequence(flushPolicies, async (flush) => {
      await using stack = new AsyncDisposableStack();
      const sides = [
        { name: "ottla", node: await startNode(stack, options, options.brokers, flush) },
        { name: "one broker", node: await startNode(stack, options, 1, flush) },
      ] as const;
      return await inSequence(batches, (batch) => {
        const shape = { batch, replicas: 1, partitions: partitionsPerBroker * options.brokers, flush };
        const head = throughputHead(shape, `${options.brokers} brokers on a node, `);
        return compare(bench, sides, head, ({ node }) => measure(bench, node, shape));
      });
    }),
  );
}

type BenchNode = BenchCluster & { readonly controllerPid: number };

function measure(bench: Bench, node: BenchNode, shape: ProduceShape): Promise<Measurement> {
  const pids = [node.controllerPid, ...node.pids().values()];
  const cpuSeconds = () => ({ serial: cpuSecondsOf(node.controllerPid), all: cpuSecondsOfAll(pids) });
  return withTopic(node, shape, async (topic) => {
    const before = cpuSeconds();
    const { value, also } = throughput(await produceTo(bench, node, topic, shape), shape.batch);
    const after = cpuSeconds();
    const share = (after.serial - before.serial) / (after.all - before.all);
    return { value, also: { ...also, "serial share %": 100 * share } };
  });
}

/** The node runs until `stack` is disposed of. */
async function startNode(
  stack: AsyncDisposableStack,
  options: CoresOptions,
  brokers: number,
  flush: string,
): Promise<BenchNode> {
  const first = await freeFirstPort(host, brokers + 1);
  const folder = stack.use(scratchFolder(options.data, "ottla-bench-")).path;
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
    const started = BrokerProcess.start({ id, properties, log: join(folder, `${id}.log`), environment });
    // An interrupted benchmark exits without unwinding.
    process.prependOnceListener("exit", () => started.signal("SIGKILL"));
    return stack.adopt(started, async () => void (await started.stop(stopMs)));
  };
  const controller = start(1, ["process.roles=controller"]);
  start(2, ["process.roles=broker", `ottla.brokers.per.node=${brokers}`]);
  const isReady = async (): Promise<boolean> =>
    (await notReady(`${host}:${portsOf(first, 2).http}`)) === null;
  await until(`a node with ${brokers} brokers is ready`, readyMs, isReady);
  const ports = Array.from({ length: brokers }, (_, index) => portsOf(first, 2 + index).kafka);
  const pids = new Map(ports.map((port) => [port, listeningProcess(port) ?? 0]));
  const cluster = runningCluster({ bootstrap: `${host}:${ports[0]}` });
  return { ...cluster, name: "ottla", dataFolder: folder, pids: () => pids, controllerPid: controller.pid };
}
