// test: the systemd units, checked by systemd, and with a real node: it runs under the same restrictions,
// makes no forbidden system call, and exits as the unit expects. Skipped, with a message, without systemd.
import { spawnSync } from "node:child_process";
import { chmodSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import { resolveConfig } from "../../services/config/node-config.ts";
import { allSettings, environmentName } from "../../services/config/values.ts";
import { skipWhen } from "../parts/missing.ts";
import { temporaryFolder } from "../process/running-cluster.ts";
import { ConfinedNode, whyNotConfined } from "./confined-node.ts";
import { run } from "./tools.ts";

const folder = fileURLToPath(new URL("../../deploy/systemd/", import.meta.url));
const launcher = fileURLToPath(new URL("../../bin/ottla.mjs", import.meta.url));
const read = (name: string): string => readFileSync(join(folder, name), "utf8");

const missingSystemd =
  spawnSync("systemd-analyze", ["--version"]).status === 0
    ? null
    : "systemd-analyze is not installed (apt-get install systemd)";
const cannotConfine = whyNotConfined();
const missingStrace =
  spawnSync("strace", ["-V"]).status === 0 ? null : "strace is not installed (apt-get install strace)";

/** The values of a directive in a unit, in order. */
const valuesOf = (unit: string, name: string): string[] =>
  unit
    .split("\n")
    .filter((line) => line.startsWith(`${name}=`))
    .map((line) => line.slice(name.length + 1));

function environmentFile(): Record<string, string> {
  const lines = read("ottla.env")
    .split("\n")
    .filter((line) => line !== "" && !line.startsWith("#"));
  return Object.fromEntries(
    lines.map((line) => [line.slice(0, line.indexOf("=")), line.slice(line.indexOf("=") + 1)]),
  );
}

/** The system calls in a set of systemd, including nested sets. */
function callsIn(set: string): Set<string> {
  const calls = new Set<string>();
  const { stdout } = run("systemd-analyze", ["syscall-filter", set]);
  for (const line of stdout.split("\n").map((text) => text.trim())) {
    if (line.startsWith("@") && line !== set) for (const call of callsIn(line)) calls.add(call);
    else if (/^[a-z_0-9]+$/.test(line)) calls.add(line);
  }
  return calls;
}

async function nodeSettings(): Promise<{ env: Record<string, string>; http: string }> {
  const first = await freeFirstPort("127.0.0.1", 1);
  const at = (offset: number): string => `127.0.0.1:${first + offset}`;
  const env = {
    KAFKA_NODE_ID: "1",
    KAFKA_LISTENERS: `PLAINTEXT://${at(0)}`,
    KAFKA_OTTLA_PEER_LISTENER: at(1),
    KAFKA_OTTLA_HTTP_LISTENER: at(2),
  };
  return { env, http: at(2) };
}

describe("systemd", skipWhen(missingSystemd), () => {
  /** Copies of the units with an existing program. */
  function installed(scratch: string): string[] {
    const program = join(scratch, "ottla");
    writeFileSync(program, "#!/bin/sh\n");
    chmodSync(program, 0o755);
    mkdirSync(join(scratch, "units"));
    return ["ottla.service", "ottla@.service"].map((name) => {
      const path = join(scratch, "units", name.replace("@", "@1"));
      const unit = read(name).replace("/usr/local/bin/ottla", program);
      if (name.includes("@")) writeFileSync(join(scratch, "units", name), unit);
      writeFileSync(path, unit);
      return path;
    });
  }

  it("accepts the units", () => {
    using scratch = temporaryFolder("ottla-units-");
    const units = installed(scratch.path);
    expect(run("systemd-analyze", ["verify", ...units])).toEqual({ status: 0, stdout: "", stderr: "" });
    writeFileSync(units[0]!, `${readFileSync(units[0]!, "utf8")}\n[Service]\nProtectSystems=strict\n`);
    expect(run("systemd-analyze", ["verify", units[0]!]).stderr).toContain("ProtectSystems");
  });

  it("rates the units as well confined", () => {
    using scratch = temporaryFolder("ottla-units-");
    const [unit] = installed(scratch.path);
    const { status, stdout } = run("systemd-analyze", [
      "security",
      "--offline=true",
      "--threshold=20",
      unit!,
    ]);
    expect(stdout).toMatch(/Overall exposure level for ottla\.service: 1\.\d/);
    expect(status).toBe(0);
  });

  it("allows all system calls of a node", {
    ...skipWhen(missingStrace ?? cannotConfine),
    timeout: 120_000,
  }, async () => {
    using scratch = temporaryFolder("ottla-units-");
    const { env, http } = await nodeSettings();
    const file = join(scratch.path, "data", "calls");
    const node = new ConfinedNode({
      folder: scratch.path,
      env,
      through: ["strace", "-f", "-c", "-o", file],
    });
    await node.ready(http);
    await node.stop();
    const rows = readFileSync(file, "utf8").split("\n");
    const calls = rows
      .map((row) => /^ +[\d.]+ .* ([a-z_0-9]+)$/.exec(row)?.[1])
      .filter((one) => one && one !== "total");
    expect(calls.length).toBeGreaterThan(30);
    expect(valuesOf(read("ottla.service"), "SystemCallFilter")).toEqual(["@system-service", "~@privileged"]);
    const allowed = callsIn("@system-service");
    for (const call of callsIn("@privileged")) allowed.delete(call);
    // Node tries these at its start, and continues after EPERM.
    const optional = ["io_uring_setup", "io_uring_enter", "io_uring_register"];
    expect(calls.filter((call) => !allowed.has(call!) && !optional.includes(call!))).toEqual([]);
  });
});

describe("the units", () => {
  it("are the same for one node and for several", () => {
    const [one, several] = [read("ottla.service"), read("ottla@.service")].map((unit) =>
      unit.slice(unit.indexOf("[Unit]")),
    );
    const asOne = several!
      .replace("controller %i", "controller")
      .replace("/%i.env", "/ottla.env")
      .replaceAll("ottla/%i", "ottla");
    expect(asOne).toBe(one);
  });

  it("set only known settings, for a node that can be one of three", () => {
    const env = environmentFile();
    const known = new Set(allSettings.map(({ name }) => environmentName(name)));
    expect(Object.keys(env).filter((name) => !known.has(name))).toEqual([]);
    expect(() => resolveConfig({ environment: env })).toThrow(/cluster\.id: the value is "not-made-yet"/);
    const config = resolveConfig({ environment: { ...env, KAFKA_CLUSTER_ID: "_w7yHnx3TrKNyqAcKXUw4A" } });
    expect(config).toMatchObject({
      nodeId: 1,
      isBroker: true,
      isController: true,
      warnings: [],
      logDirs: ["/var/lib/ottla/data"],
      peerAdvertised: { host: "kafka-1.example.org", port: 9093 },
    });
    expect(config.voters).toHaveLength(3);
    expect(config.logDirs[0]!.startsWith(`${valuesOf(read("ottla.service"), "WorkingDirectory")[0]}/`)).toBe(
      true,
    );
  });

  it("do not restart a node whose settings are wrong", () => {
    const ended = run(process.execPath, [launcher, "start"], { env: environmentFile() });
    expect(ended.stderr).toContain("not-made-yet");
    const unit = read("ottla.service");
    expect(valuesOf(unit, "Restart")).toEqual(["on-failure"]);
    expect(valuesOf(unit, "RestartPreventExitStatus")).toEqual([String(ended.status)]);
  });

  it("confine a node, which still serves and exits with 0 at SIGTERM", {
    ...skipWhen(cannotConfine),
    timeout: 120_000,
  }, async () => {
    using scratch = temporaryFolder("ottla-units-");
    const { env, http } = await nodeSettings();
    const node = new ConfinedNode({ folder: scratch.path, env });
    await node.ready(http);
    expect(valuesOf(read("ottla.service"), "KillSignal")).toEqual(["SIGTERM"]);
    expect(await node.stop()).toBe(0);
    expect(node.output).toContain('"msg":"stopped"');
    expect(node.output).not.toMatch(/EROFS|EACCES/);
    expect(readdirSync(join(node.data, "logs"))).toContain("meta.properties");
  });
});
