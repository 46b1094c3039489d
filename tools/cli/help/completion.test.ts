// test: completion in bash, as the shell calls it; what the scripts of all three shells contain; an example
// for each command that the parser accepts; help that fits the terminal.
import { execFileSync } from "node:child_process";
import type { Command } from "commander";
import { describe, expect, it, vi } from "vitest";
import { commandTree } from "../main.ts";
import { completionScript } from "./completion.ts";
import { examples } from "./examples.ts";

const program = await commandTree();

function leavesOf(command: Command, name: string): { name: string; command: Command }[] {
  if (command.commands.length === 0) return [{ name, command }];
  return command.commands.flatMap((one) => leavesOf(one, `${name} ${one.name()}`.trim()));
}

const leaves = leavesOf(program, "");

describe("completion in bash", () => {
  const script = completionScript("bash", program);
  const complete = (...words: string[]): string[] => {
    const quoted = words.map((word) => `'${word}'`).join(" ");
    const call = `COMP_WORDS=(${quoted}) COMP_CWORD=${words.length - 1}; _ottla`;
    const show = `printf "%s\\n" "\${COMPREPLY[@]}"`;
    const output = execFileSync("bash", ["--norc", "-c", `${script}\n${call}\n${show}`], {
      encoding: "utf8",
    });
    return output.trim().split("\n");
  };

  it("offers commands, options and choices", () => {
    expect(complete("ottla", "to")).toEqual(["topic"]);
    expect(complete("ottla", "topic", "de")).toEqual(["describe", "delete", "delete-records"]);
    expect(complete("ottla", "topic", "create", "orders", "--par")).toEqual(["--partitions"]);
    expect(complete("ottla", "produce", "orders", "--acks", "")).toEqual(["all", "1", "0"]);
    expect(complete("ottla", "completion", "")).toEqual(["bash", "zsh", "fish"]);
  });

  it("offers files where an option takes one, and nothing for values that it cannot know", () => {
    expect(complete("ottla", "produce", "orders", "--input", "package.j")).toEqual(["package.json"]);
    expect(complete("ottla", "topic", "create", "orders", "--partitions", "")).toEqual([""]);
    expect(complete("ottla", "topic", "describe", "")).toEqual([""]);
  });
});

it.each(["zsh", "fish"] as const)("the script for %s has every command and quotes descriptions", (shell) => {
  const script = completionScript(shell, program);
  for (const { name } of leaves)
    expect(script).toContain(`' ${name}'`.replaceAll("'", shell === "fish" ? "" : "'"));
  // From `--replication`: "(default: 3, ...)"; from `topic create`: "the cluster's num.partitions".
  expect(script).toContain(
    shell === "fish" ? "the cluster\\'s num.partitions" : "the cluster'\\''s num.partitions",
  );
});

describe("the help of each command", () => {
  it("has examples that the parser accepts", async () => {
    expect(Object.keys(examples).sort()).toEqual(leaves.map(({ name }) => name).sort());
    // With an address from the environment no command looks for a cluster.
    vi.stubEnv("KAFKA_BOOTSTRAP", "127.0.0.1:1");
    const parser = await commandTree();
    const seen: string[] = [];
    for (const { name, command } of leavesOf(parser, "")) command.action(() => void seen.push(name));
    for (const [name, lines] of Object.entries(examples)) {
      for (const line of lines) {
        const typed = /\bottla ([^|)#>]+)/.exec(line)![1]!.trim().split(" ");
        await parser.parseAsync(typed, { from: "user" });
        expect([line, seen.pop()]).toEqual([line, name]);
      }
    }
    vi.unstubAllEnvs();
  });

  it.each([60, 80, 120])("fits into %i columns", async (width) => {
    const narrow = await commandTree();
    for (const { name, command } of leavesOf(narrow, "")) {
      command.configureOutput({ getOutHelpWidth: () => width });
      const [, ...lines] = command.helpInformation().split("\n");
      expect([name, lines.filter((line) => line.length > width)]).toEqual([name, []]);
    }
  });
});
