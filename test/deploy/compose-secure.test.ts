// test: runs the nodes of compose.yaml and compose.secure.yaml as processes on this machine, with the files
// of `ottla security init`. Only addresses and the mounted path are changed.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import { parse } from "yaml";
import { freePort } from "../../base/real/free-ports.ts";
import { initSecurity } from "../../tools/cli/security/init/init.ts";
import { ottla } from "../process/command.ts";
import { temporaryFolder } from "../process/running-cluster.ts";
import { runToEnd } from "./chart.ts";
import { expectWorkingConsole } from "./console-checks.ts";
import { compileCache } from "./tools.ts";

const deploy = fileURLToPath(new URL("../../deploy/", import.meta.url));
const launcher = join(deploy, "../bin/ottla.mjs");
const ids = [1, 2, 3];

/** The services of a Compose file, with the default of each variable. */
function servicesIn(name: string) {
  const text = readFileSync(join(deploy, name), "utf8").replaceAll(/\$\{\w+:-([^}]*)\}/g, "$1");
  return parse(text, { merge: true }).services;
}

/** A free port for each port of each container, by "ID:PORT". */
async function portMap(): Promise<Map<string, number>> {
  const ports = new Map<string, number>();
  for (const id of ids)
    for (const port of [19092, 9092, 9093, 8080]) ports.set(`${id}:${port}`, await freePort());
  return ports;
}

function startNode(id: number, scratch: string, ports: Map<string, number>) {
  const plain = servicesIn("compose.yaml")[`ottla-${id}`];
  const secure = servicesIn("compose.secure.yaml")[`ottla-${id}`];
  const [{ source, target }] = secure.volumes;
  const local = (node: unknown, port: unknown): string => `127.0.0.1:${ports.get(`${node}:${port}`)}`;
  const localized = (text: string): string =>
    text
      .replace(/127\.0\.0\.1:\d+/, local(id, 9092))
      .replaceAll(/ottla-(\d):(\d+)/g, (_, node, port) => local(node, port))
      .replaceAll(/(?<=\/\/):(\d+)/g, (_, port) => local(id, port))
      .replaceAll(target, join(scratch, source));
  const own = join(scratch, `container-${id}`);
  mkdirSync(own);
  const copy = (name: string): string => {
    writeFileSync(join(own, name), localized(readFileSync(join(scratch, source, name), "utf8")));
    return join(own, name);
  };
  const env: Record<string, string> = { TMPDIR: own, ...compileCache };
  for (const [name, value] of Object.entries({ ...plain.environment, ...secure.environment }))
    env[name] = localized(String(value));
  expect(secure.environment.OTTLA_COMMAND_CONFIG).toBe(`${target}/client.properties`);
  env.OTTLA_COMMAND_CONFIG = copy("client.properties");
  env.KAFKA_OTTLA_HTTP_LISTENER = local(id, 8080);
  const args = [launcher, "container", "--data", join(own, "data"), "--config", copy("server.properties")];
  const child = spawn(process.execPath, args, { env });
  const exited = once(child, "exit");
  const node = {
    output: "",
    exec: (...command: string[]) => runToEnd(process.execPath, command, env),
    stop: () => child.kill("SIGKILL") && exited,
  };
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (node.output += text));
  return node;
}

it("the secured Compose cluster serves its health check, tools and admin", { timeout: 280_000 }, async () => {
  using scratch = temporaryFolder("ottla-compose-");
  const ports = await portMap();
  const bootstrap = `127.0.0.1:${ports.get("1:9092")}`;
  const { folder } = await initSecurity(join(scratch.path, "secrets"), { bootstrap }, { days: 365 });
  const nodes = ids.map((id) => startNode(id, scratch.path, ports));
  try {
    for (const node of nodes) {
      const health = async () => `${(await node.exec(join(deploy, "healthcheck.mjs"))).stdout}${node.output}`;
      await expect.poll(health, { timeout: 60_000, interval: 500 }).toMatch(/^ready\n/);
      expect(node.output).not.toMatch(/has no TLS|was ignored|has no effect/);
    }
    const topics = join(scratch.path, "kafka-topics.sh");
    symlinkSync(join(deploy, "kafka-tools.mjs"), topics);
    expect(await nodes[1]!.exec(topics, "--create", "--topic", "flights")).toMatchObject({ status: 0 });
    expect(await nodes[2]!.exec(launcher, "cluster", "status", "--wait", "60")).toMatchObject({ status: 0 });

    const asAdmin = ["--command-config", join(folder, "client.properties")];
    expect(await ottla(["topic", "list", "--names", ...asAdmin])).toMatchObject({ out: "flights\n" });
    expect(await ottla(["security", "check", ...asAdmin])).toMatchObject({ code: 0, err: "" });
    expect((await ottla(["topic", "list", "--bootstrap", bootstrap])).code).toBe(1);
    expect((await fetch(`http://127.0.0.1:${ports.get("1:8080")}/metrics`)).ok).toBe(false);

    const { command, environment, volumes } = servicesIn("compose.secure.yaml").console;
    const localized = (text: string): string =>
      text
        .replaceAll(/ottla-(\d):(\d+)/g, (_, node, port) => `127.0.0.1:${ports.get(`${node}:${port}`)}`)
        .replaceAll(volumes[0].target, join(scratch.path, volumes[0].source));
    const commandConfig = join(scratch.path, "console.properties");
    writeFileSync(
      commandConfig,
      localized(readFileSync(localized(environment.OTTLA_COMMAND_CONFIG), "utf8")),
    );
    const { KAFKA_BOOTSTRAP, OTTLA_CONSOLE_TOKEN } = servicesIn("compose.yaml").console.environment;
    const env = {
      KAFKA_BOOTSTRAP: localized(KAFKA_BOOTSTRAP),
      OTTLA_CONSOLE_TOKEN: OTTLA_CONSOLE_TOKEN ?? "",
      OTTLA_COMMAND_CONFIG: commandConfig,
    };
    await expectWorkingConsole(command.map(localized), { env, topic: "flights" });
  } finally {
    await Promise.all(nodes.map((node) => node.stop()));
  }
});
