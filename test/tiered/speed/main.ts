// test: a benchmark of tiered storage on SeaweedFS, with a delay before every request to the store:
//
//   node test/tiered/speed/main.ts [--rows read,lookups,live,replica,cpu,before] [--quick] [--delay-ms 30]
//                                  [--history-gb 10] [--write-mb 400] [--pairs 3] [--restarts 10]
//                                  [--live-seconds 8] [--replay-mb 20] [--before 7ae8299c]
//
// It prints each target beside the result, and then the method. `--quick` makes the defaults small, to try
// the benchmark itself. `--replay-mb` is the limit on remote reads per second in the row `live`. The rows
// `replica` and `before` are noisier, and run 2 x pairs - 1 pairs. It needs Linux, Java, an otherwise idle
// machine, and 25 GB in the temporary folder.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { endOnSignals } from "../../../tools/bench/interruption.ts";
import { thisMachine } from "../../../tools/bench/measure/machine.ts";
import { missingS3 } from "../../connect/servers/s3.ts";
import { missingJava } from "../real/programs.ts";
import { HistoryRows } from "./history-rows.ts";
import { Brokers, JavaClients, progress, type Row, startDelayedStore } from "./rig.ts";
import { beforeRow, cpuRow } from "./write-rows.ts";

const historyRows = ["read", "replica", "live", "lookups"] as const;
const tableOrder = ["read", "lookups", "cpu", "live", "replica", "before"];
const isQuick = process.argv.includes("--quick");
const sized = (full: number, quick: number) =>
  ({ type: "string", default: `${isQuick ? quick : full}` }) as const;
const { values } = parseArgs({
  options: {
    rows: { type: "string", default: tableOrder.join() },
    quick: { type: "boolean" },
    before: { type: "string", default: "7ae8299c" },
    "delay-ms": sized(30, 30),
    "history-gb": sized(10, 1),
    "write-mb": sized(400, 100),
    pairs: sized(3, 1),
    restarts: sized(10, 2),
    "live-seconds": sized(8, 3),
    "replay-mb": sized(20, 20),
  },
});

function numberOf(name: Exclude<keyof typeof values, "rows" | "quick" | "before">): number {
  const isFraction = name === "history-gb";
  if ((isFraction ? /^\d*\.?\d+$/ : /^\d+$/).test(values[name]) && (name === "delay-ms" || +values[name] > 0))
    return Number(values[name]);
  throw new Error(`--${name} is "${values[name]}"; expected a positive ${isFraction ? "number" : "integer"}`);
}

const wanted = values.rows.split(",");
if (!wanted.every((name) => tableOrder.includes(name)))
  throw new Error(`--rows is "${values.rows}"; expected some of ${tableOrder}`);
const missing = missingS3 ?? missingJava;
if (missing !== null) throw new Error(missing);
const delayMs = numberOf("delay-ms");
const pairs = numberOf("pairs");
const writes = { bytes: 1e6 * numberOf("write-mb"), pairs, before: values.before };
const history = {
  bytes: 1e9 * numberOf("history-gb"),
  pairs,
  restarts: numberOf("restarts"),
  liveSeconds: numberOf("live-seconds"),
  replayBytesPerSecond: 1e6 * numberOf("replay-mb"),
};

async function measure(rows: Map<string, Row>): Promise<void> {
  const add = (name: string, row: Row): void => {
    rows.set(name, row);
    progress(`${row.name}: ${row.reached}`);
  };
  await using store = await startDelayedStore(delayMs);
  // It must follow the listener that kills SeaweedFS.
  process.off("exit", removeScratch).on("exit", removeScratch);
  await using java = new JavaClients();
  if (wanted.includes("cpu")) add("cpu", await cpuRow(store, java, writes));
  if (wanted.includes("before"))
    add("before", await beforeRow(store, java, { ...writes, pairs: 2 * pairs - 1 }));
  const names = historyRows.filter((name) => wanted.includes(name));
  if (names.length === 0) return;
  await using brokers = await Brokers.start(store);
  const measured = new HistoryRows(store, brokers, java, history);
  await measured.fill();
  for (const name of names) add(name, await measured[name]());
}

function print(rows: readonly Row[]): void {
  const { cores, cpu, memoryGiB, node } = thisMachine();
  const cells = [
    ["", "Wanted", "Reached", "Met"],
    ...rows.map(({ name, wanted, reached, isMet }) => [name, wanted, reached, isMet ? "yes" : "NO"]),
  ];
  const widths = cells[0]!.map((_, column) => Math.max(...cells.map((line) => line[column]!.length)));
  const lines = cells
    .toSpliced(
      1,
      0,
      widths.map((width) => "-".repeat(width)),
    )
    .map((line) => `| ${line.map((cell, column) => cell.padEnd(widths[column]!)).join(" | ")} |`);
  const general =
    `Three brokers, SeaweedFS, a relay that delays each request to it by ${delayMs} ms, and the clients ` +
    `share ${cores} cores (${cpu}) and ${memoryGiB} GiB, on Node ${node}. Values have 1,000 random bytes. ` +
    "Brokers and clients have default settings unless stated; the history is written in batches of 256 " +
    "KiB. A comparison is the median of pairs whose order alternates, after a warm-up.";
  const paragraphs = [general, ...rows.map(({ name, method }) => `${name}: ${method}`)];
  const wrapped = paragraphs.map((text) => text.replace(/(.{1,110})(?: |$)/g, "$1\n"));
  console.log(["", ...lines, "", ...wrapped].join("\n"));
}

// SeaweedFS's folder would survive an interruption, so everything goes into one that does not.
const scratch = mkdtempSync(join(tmpdir(), "ottla-tiered-speed-"));
process.env.TMPDIR = scratch;
const removeScratch = (): void => rmSync(scratch, { recursive: true, force: true, maxRetries: 10 });
process.on("exit", removeScratch);
endOnSignals();
const rows = new Map<string, Row>();
await measure(rows).finally(() => print(tableOrder.flatMap((name) => rows.get(name) ?? [])));
