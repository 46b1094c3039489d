// test: the programs of the image, without the image: a node with the environment of a container, the
// health check, and replacements for the tools of Apache Kafka that compose files call.
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import { temporaryFolder } from "../process/running-cluster.ts";
import { compileCache } from "./tools.ts";

const deploy = fileURLToPath(new URL("../../deploy/", import.meta.url));
const launcher = fileURLToPath(new URL("../../bin/ottla.mjs", import.meta.url));
const toolsFile = join(deploy, "kafka-tools.mjs");

interface KafkaTools {
  tools: Readonly<Record<string, unknown>>;
  translate(tool: string, args: readonly string[]): string[];
}

const { tools, translate } = (await import(toolsFile)) as KafkaTools;
const translated = (text: string): string => {
  const [tool, ...args] = text.split(" ");
  return translate(tool!, args).join(" ");
};

describe("Kafka's tools", () => {
  it("are translated to ottla commands", () => {
    const server = "--bootstrap-server broker:9092";
    const rest = "--bootstrap broker:9092 --wait 60";
    const create = `--create --if-not-exists --topic t --partitions 3 --replication-factor 1 ${server}`;
    expect(translated(`kafka-topics ${create} --config a=1 --config=b=2`)).toBe(
      "topic create t --if-not-exists --bootstrap broker:9092 --partitions 3 --replication 1 " +
        "--config a=1 --config b=2 --wait 60",
    );
    expect(translated(`kafka-topics --list ${server}`)).toBe(`topic list --names ${rest}`);
    expect(translated(`kafka-topics ${server} --describe --topic t`)).toBe(`topic describe t ${rest}`);
    expect(translated(`kafka-broker-api-versions ${server}`)).toBe(`cluster status --reachable ${rest}`);
    for (const tool of ["kafka-topics --list", "kafka-broker-api-versions"])
      expect(translated(`${tool} ${server} --command-config c.properties`)).toContain("-config c.properties");
  });

  it("name the command to use instead of an unknown option", () => {
    expect(() => translated("kafka-topics --list --zookeeper z:2181")).toThrow(
      "kafka-topics: Unknown option '--zookeeper'. Only basic options are supported: use `ottla topic`",
    );
    expect(() => translated("kafka-topics --create")).toThrow("--create needs --topic NAME");
    expect(() => translated("kafka-topics --topic t")).toThrow("give one of --create, --list");
    expect(() => translated("kafka-console-consumer --topic t")).toThrow("use `ottla consume TOPIC`");
  });

  it("are all in the image", () => {
    const dockerfile = readFileSync(join(deploy, "Dockerfile"), "utf8").replaceAll("\\\n", " ");
    const linked = /for tool in ([^;]+);/.exec(dockerfile)![1]!.trim().split(/\s+/);
    expect(linked.toSorted()).toEqual(Object.keys(tools).toSorted());
  });
});

function addressInNetwork(): string {
  const all = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  return all.find(({ internal, family }) => !internal && family === "IPv4")?.address ?? "localhost";
}

class Container implements AsyncDisposable {
  output = "";
  readonly #env: NodeJS.ProcessEnv;
  readonly #child: ChildProcess;
  readonly #folder: string;

  constructor(folder: string, environment: Readonly<Record<string, string>>) {
    this.#folder = folder;
    const temporary = join(folder, "tmp");
    mkdirSync(temporary);
    this.#env = { PATH: process.env.PATH, HOME: folder, TMPDIR: temporary, ...compileCache, ...environment };
    const args = [launcher, "container", "--data", join(folder, "data"), "--config", join(folder, "none")];
    this.#child = spawn(process.execPath, args, { env: this.#env });
    for (const stream of [this.#child.stdout!, this.#child.stderr!])
      stream.on("data", (text) => (this.output += text));
  }

  /** Runs a program with the environment of the container, like `docker exec` and health checks. */
  run(program: string, ...args: string[]): { status: number | null; output: string } {
    const { status, stdout, stderr } = spawnSync(process.execPath, [program, ...args], {
      env: this.#env,
      encoding: "utf8" as const,
    });
    return { status, output: stdout + stderr };
  }

  /** Links a program of the image under another name. */
  link(name: string, program: string): string {
    const path = join(this.#folder, name);
    if (!existsSync(path)) symlinkSync(program, path);
    return path;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const ended = new Promise((resolve) => this.#child.once("exit", resolve));
    if (this.#child.exitCode === null && this.#child.kill("SIGTERM")) await ended;
  }
}

describe("a container", { timeout: 180_000 }, () => {
  it("serves its health check on its HTTP address, and Kafka's tools", async () => {
    using folder = temporaryFolder("ottla-container-");
    const first = await freeFirstPort("127.0.0.1", 1);
    const bootstrap = ["--bootstrap-server", `127.0.0.1:${first}`];
    await using container = new Container(folder.path, {
      KAFKA_LISTENERS: `PLAINTEXT://127.0.0.1:${first},CONTROLLER://127.0.0.1:${first + 1}`,
      KAFKA_ADVERTISED_LISTENERS: `PLAINTEXT://127.0.0.1:${first}`,
      KAFKA_OTTLA_HTTP_LISTENER: "127.0.0.1:0",
      // Another address of this machine, like the name of a service.
      KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: `${addressInNetwork()}:${first + 1}`,
    });
    const topics = container.link("kafka-topics.sh", toolsFile);
    const create = ["--create", "--if-not-exists", "--topic", "t", "--partitions", "2", ...bootstrap];
    // The tool waits for the broker, which is still starting.
    expect(container.run(topics, ...create)).toMatchObject({
      status: 0,
      output: expect.stringContaining("created t with 2 partitions"),
    });
    expect(container.run(topics, ...create)).toEqual({ status: 0, output: "t already exists\n" });
    expect(container.run(topics, "--list", ...bootstrap)).toEqual({ status: 0, output: "t\n" });
    const versions = container.link("kafka-broker-api-versions", toolsFile);
    expect(container.run(versions, ...bootstrap).status).toBe(0);
    expect(container.run(topics, "--list", "--command-config", "x").status).toBe(2);
    expect(container.run(join(deploy, "healthcheck.mjs"))).toEqual({ status: 0, output: "ready\n" });
  });
});
