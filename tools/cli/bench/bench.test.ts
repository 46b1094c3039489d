// test: wrong options of `ottla bench` are refused before a measurement starts.
import { describe, expect, it } from "vitest";
import { commandTree } from "../main.ts";
import { argumentsFor, checkUnusedFlags } from "./unused-flags.ts";

async function typed(line: string): Promise<void> {
  const program = await commandTree(["bench"]);
  for (const command of [program, ...program.commands, ...program.commands.flatMap((one) => one.commands)]) {
    command.configureOutput({ writeOut: () => undefined, writeErr: () => undefined });
  }
  await program.parseAsync(line.split(" "), { from: "user" });
}

describe("ottla bench", () => {
  it("shows its help by itself, and measures nothing", async () => {
    await expect(typed("bench")).rejects.toMatchObject({ code: "commander.help" });
  });

  it.each([
    ["bench partitions --record-size 200 --html run.html", "--record-size, --html: only with --list"],
    ["bench partitions --bootstrap 127.0.0.1:9092", "--bootstrap: only with --list"],
    ["bench partitions --list 1,6 --connections 4", "--connections: not with --list"],
    ["bench partitions --list 1,6 --partitions 10", "--partitions: not with --list"],
    ["bench run --kafka /no/folder", "--kafka /no/folder: there is no up.sh in this folder"],
    ["bench start --kafka /no/folder", "--kafka /no/folder: there is no up.sh in this folder"],
    ["bench run --kafka --against 127.0.0.1:9092", "cannot be used with"],
    ["bench queues --brokers 2", '--brokers "2" is unknown; expected one of 1, 3'],
    ["bench run --html /no/folder/run.html", "--html /no/folder/run.html cannot be written"],
    ["bench produce --save /no/folder/run.json", "--save /no/folder/run.json cannot be written"],
    ["bench groups --plot /no/folder/plot.svg", "--plot /no/folder/plot.svg cannot be written"],
    ["bench all --only start --report /no/folder/a.md", "--report /no/folder/a.md cannot be written"],
  ])("refuses %s", async (line, text) => {
    await expect(typed(line)).rejects.toThrow(text);
  });
});

describe("the load flags that benchmarks inherit", () => {
  const flags = ["--seconds", "--warmup", "--connections", "--depth", "--kafka-warmup", "--ottla-warmup"];

  it("are refused, reported or used by each of them", async () => {
    const bench = (await commandTree(["bench"])).commands.find((one) => one.name() === "bench")!;
    const found: Record<string, string[]> = {};
    for (const command of bench.commands) {
      if (!command.options.some(({ long }) => long === "--seconds")) continue;
      const unused: string[] = [];
      for (const option of command.options.filter(({ long }) => flags.includes(long!))) {
        command.setOptionValueWithSource(option.attributeName(), 1, "cli");
        try {
          checkUnusedFlags(command, () => unused.push(option.long!));
        } catch {
          unused.push("refused");
        }
        command.setOptionValueWithSource(option.attributeName(), 1, "default");
      }
      found[command.name()] = unused;
    }
    const all = flags.map(() => "refused");
    // A new benchmark has to be listed here, and in unused-flags.ts unless it uses all of them.
    const usesAll =
      "produce latency ceilings fetch end-to-end partitions groups transactions security cleaning";
    expect(found).toEqual({
      ...Object.fromEntries(usesAll.split(" ").map((name) => [name, []])),
      clients: all.slice(2),
      queues: all.slice(3),
      console: all,
      connect: all,
      mirror: all,
      streams: all,
      start: all,
      import: all,
      testing: all,
      checksum: all,
      failover: flags.filter((flag) => flag !== "--warmup"),
      memory: ["--kafka-warmup", "--ottla-warmup"],
      cores: ["--kafka-warmup", "--ottla-warmup"],
      stuck: ["--seconds", "--warmup"],
      many: ["--seconds", "--warmup"],
      idle: ["--warmup"],
    });
  });

  it("are checked before the benchmark starts", async () => {
    await expect(typed("bench streams --seconds 3")).rejects.toThrow(
      "--seconds has no effect on bench streams",
    );
  });

  it("are passed on by bench all only where they have an effect", () => {
    const given = ["--seconds", "3", "--quick", "--depth=2", "--pairs", "1"];
    expect(argumentsFor("start", given)).toEqual(["--quick", "--pairs", "1"]);
    expect(argumentsFor("produce", given)).toEqual(given);
  });
});
