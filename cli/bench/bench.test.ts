// test: wrong options of `ottla bench` are refused before a measurement starts.
import { describe, expect, it } from "vitest";
import { commandTree } from "../main.ts";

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
    ["bench run --html /no/folder/run.html", "--html /no/folder/run.html cannot be written"],
    ["bench produce --save /no/folder/run.json", "--save /no/folder/run.json cannot be written"],
    ["bench groups --plot /no/folder/plot.svg", "--plot /no/folder/plot.svg cannot be written"],
    ["bench all --only start --report /no/folder/a.md", "--report /no/folder/a.md cannot be written"],
  ])("refuses %s", async (line, text) => {
    await expect(typed(line)).rejects.toThrow(text);
  });
});
