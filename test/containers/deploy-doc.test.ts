// test: the commands for three nodes in docs/operate/deploy.md work in the order of the page, and give the
// output that it shows.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, describe, expect, it } from "vitest";
import { portsInUse } from "../../base/real/free-ports.ts";
import { skipWhen } from "../parts/missing.ts";
import { findCompose, findDocker, root, run } from "./docker.ts";

interface Step {
  readonly commands: string;
  /** Null if the page does not show it. */
  readonly output: string | null;
}

const page = readFileSync(join(root, "docs/operate/deploy.md"), "utf8");
const title = "## Three nodes with Docker";

function stepsOf(text: string): Step[] {
  const from = text.indexOf(title);
  const section = text.slice(from, text.indexOf("\n## ", from + title.length));
  const blocks = [...section.matchAll(/^```(sh|text) fragment=\S+\n(.*?)^```$/gms)];
  return blocks.flatMap(([, kind, commands], at) => {
    const next = blocks[at + 1];
    const output = next?.[1] === "text" ? next[2]!.trim() : null;
    return kind === "sh" ? [{ commands: commands!, output }] : [];
  });
}

const containers = ["ottla-1", "ottla-2", "ottla-3"];
const ports = [9092, 9192, 9292, 8081, 8082, 8083];

/** Why the commands cannot run here as they are; null if they can. */
async function whyNot(): Promise<string | null> {
  const used = await portsInUse("127.0.0.1", ports);
  if (used.length > 0) return `port ${used.join(", ")} is in use`;
  if (run("kcat", ["-V"]).status !== 0) return "kcat is not installed";
  const existing = containers.filter((name) => run("docker", ["container", "inspect", name]).status === 0);
  return existing.length > 0 ? `there are containers ${existing.join(", ")} already` : null;
}

const found = await findDocker();
const compose = findCompose();
const missing = found.missing ?? compose.missing ?? (await whyNot());

function bash(commands: string) {
  const adapted = commands.replaceAll("docker compose ", `${compose.command.join(" ")} `);
  // Bash takes Node's pipe for a network connection, and would read the start-up files of the machine.
  return run("bash", ["--norc", "-euo", "pipefail", "-c", adapted], { timeoutMs: 400_000 });
}

describe("docs/operate/deploy.md", skipWhen(missing), () => {
  afterAll(() => {
    bash("docker compose -f deploy/compose.yaml down -v --timeout 0");
  }, 60_000);

  it("shows how to start, to kill and to stop", () => {
    const commands = stepsOf(page).map((step) => step.commands);
    expect(commands.length).toBeGreaterThan(4);
    for (const part of ["up -d --build", "kcat ", "docker kill ottla-2", "failover --compose", "down -v"])
      expect(commands.some((one) => one.includes(part))).toBe(true);
  });

  it("has commands that work, with the output that it shows", { timeout: 500_000 }, () => {
    for (const { commands, output } of stepsOf(page)) {
      const ran = bash(commands);
      expect(ran.status, `${commands}\n${ran.output}`).toBe(0);
      if (output !== null) expect(ran.output.trim(), commands).toBe(output);
      // The killed node leads no partition, and clients can use the others.
      if (commands.includes("docker kill")) {
        const described = bash("docker exec ottla-1 ottla topic describe flights --json");
        const [{ partitions }] = JSON.parse(described.output) as [{ partitions: { leader: number }[] }];
        expect(partitions.map(({ leader }) => leader)).not.toContain(2);
      }
    }
  });
});
