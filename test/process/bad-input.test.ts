// test: bad input: bytes that are not Kafka requests on the port of a running broker, and mistakes on the
// command line. The broker keeps running and serves other clients. A mistake gives a message that names it
// and says what to do, and an exit code, never a stack trace.
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { connect, createServer, type Server, type Socket } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { apis } from "../../proto/kafka/apis.ts";
import { encodeRequest } from "../../proto/kafka/frames.ts";
import { formatLogDirectory } from "../../services/format.ts";
import { newClusterIds } from "../../tools/cli/launch/dev-cluster.ts";
import { suiteFolder } from "../support/folders.ts";
import { createTopic, type RunningCluster, runCluster } from "./running-cluster.ts";

const launcher = fileURLToPath(new URL("../../bin/ottla.mjs", import.meta.url));

describe("bytes that are not Kafka requests", () => {
  let running: RunningCluster;
  const sockets: Socket[] = [];

  beforeAll(async () => {
    running = await runCluster({ brokers: 1, settings: { "max.connections": "20" } });
    await createTopic(running.admin, "orders", 1, 1);
  }, 60_000);

  afterAll(async () => {
    for (const socket of sockets) socket.destroy();
    await running[Symbol.asyncDispose]();
  }, 60_000);

  async function opened(): Promise<Socket> {
    const socket = connect({ host: "127.0.0.1", port: Number(running.cluster.bootstrap.split(":")[1]) });
    sockets.push(socket);
    socket.on("error", () => {});
    await new Promise((resolve) => socket.once("connect", resolve));
    return socket;
  }

  /**
   * What the broker does with these bytes: it closes the connection, sends so many bytes, or does nothing
   * in time.
   */
  async function reactionTo(bytes: Uint8Array, withinMs = 3_000): Promise<"closed" | "silent" | number> {
    const socket = await opened();
    const reaction = new Promise<"closed" | "silent" | number>((resolve) => {
      socket.once("data", (response) => resolve(response.length));
      socket.once("close", () => resolve("closed"));
      setTimeout(() => resolve("silent"), withinMs);
    });
    socket.write(bytes);
    const found = await reaction;
    socket.destroy();
    return found;
  }

  async function stillServes(): Promise<void> {
    expect(running.cluster.running.size).toBe(1);
    const [topic] = await running.admin.describeTopics(["orders"]);
    expect(topic!.partitions).toHaveLength(1);
  }

  const header = (apiKey: number, version: number, rest: number[] = []): Uint8Array => {
    const frame = Buffer.alloc(4 + 4 + 4 + 2 + rest.length);
    frame.writeInt32BE(frame.length - 4, 0);
    frame.writeInt16BE(apiKey, 4);
    frame.writeInt16BE(version, 6);
    frame.writeInt32BE(1, 8);
    frame.writeInt16BE(-1, 12);
    frame.set(rest, 14);
    return frame;
  };

  it.each([
    ["a huge length", Buffer.from([0x7f, 0xff, 0xff, 0xff])],
    ["a negative length", Buffer.from([0xff, 0xff, 0xff, 0xff])],
    ["an empty frame", Buffer.from([0, 0, 0, 0])],
    ["an unknown API", header(9_999, 0)],
    ["an unsupported version", header(apis.Metadata.key, 99)],
    ["a body that ends early", header(apis.Metadata.key, 9, [0])],
    ["garbage", Buffer.alloc(4_096, 0xa5)],
    ["an HTTP request", Buffer.from("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n")],
  ])("%s: closes the connection, and the broker keeps running", async (_name, bytes) => {
    expect(await reactionTo(bytes)).toBe("closed");
    await stillServes();
  });

  it("answers a TLS hello with a line of text, and closes the connection", async () => {
    const socket = await opened();
    socket.write(Buffer.from("16030100c8010000c40303".padEnd(400, "0"), "hex"));
    const response = Buffer.concat(await socket.toArray());
    expect(response.toString()).toMatch(/^the client .*TLS.*\n$/);
    await stillServes();
  });

  it("answers a future version of ApiVersions with its own versions (KIP-511)", async () => {
    expect(await reactionTo(header(apis.ApiVersions.key, 77))).toBeGreaterThan(8);
  });

  it("waits for a request that arrives byte by byte, and serves other clients meanwhile", async () => {
    const socket = await opened();
    const frame = encodeRequest({
      api: apis.ApiVersions,
      version: 0,
      correlationId: 5,
      clientId: "slow",
      body: {},
    });
    const answered = new Promise<Uint8Array>((resolve) => socket.once("data", resolve));
    for (const byte of frame) {
      socket.write(Uint8Array.of(byte));
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
    await stillServes();
    expect(Buffer.from(await answered).readInt32BE(4)).toBe(5);
  });

  it("handles a half-closed connection, and one that is reset within a frame", async () => {
    const half = await opened();
    half.write(Buffer.from([0, 0, 0, 50, 0]));
    const closed = new Promise((resolve) => half.once("close", resolve));
    half.end();
    await closed;
    const reset = await opened();
    reset.write(Buffer.from([0, 0, 1, 0, 0]));
    reset.resetAndDestroy();
    await stillServes();
  });

  it("refuses connections over the limit, and accepts new ones once others are closed", async () => {
    const many = await Promise.all(Array.from({ length: 40 }, () => opened()));
    await new Promise((resolve) => setTimeout(resolve, 500));
    const open = many.filter((socket) => !socket.destroyed && socket.readyState === "open");
    expect(open.length).toBeGreaterThan(5);
    expect(open.length).toBeLessThanOrEqual(20);
    for (const socket of many) socket.destroy();
    await new Promise((resolve) => setTimeout(resolve, 300));
    await stillServes();
  });
});

describe("mistakes on the command line", () => {
  const folder = suiteFolder();
  let server: Server;
  let busyPort = 0;

  beforeAll(async () => {
    server = createServer();
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", () => resolve()));
    busyPort = (server.address() as { port: number }).port;
  });

  afterAll(() => {
    server.close();
  });

  async function ottla(...args: string[]): Promise<{ code: number | null; text: string }> {
    const child = spawn(process.execPath, [launcher, ...args], { cwd: folder, stdio: "pipe" });
    const timer = setTimeout(() => child.kill("SIGKILL"), 20_000);
    let text = "";
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk) => (text += chunk));
    const code = await new Promise<number | null>((resolve) => child.once("close", resolve));
    clearTimeout(timer);
    return { code, text };
  }

  const start = (...settings: string[]): string[] => [
    "start",
    ...[
      "node.id=1",
      "listeners=PLAINTEXT://127.0.0.1:0",
      "ottla.peer.listener=127.0.0.1:0",
      ...settings,
    ].flatMap((setting) => ["--set", setting]),
  ];

  it.each([
    [["topci"], "Did you mean topic?"],
    [["topic", "lst"], "Did you mean list?"],
    [["topic", "list", "--bootstap", "x"], "Did you mean --bootstrap?"],
    [["topic", "create"], "missing required argument 'name'"],
    [["topic", "create", "a", "--partitions", "many"], "whole number"],
    [["dev", "--brokers", "0"], "whole number of at least 1"],
    [["dev", "--port", "99999"], "at most 65535"],
    [["start"], "node.id is not set"],
    [["start", "--config", "nowhere.properties"], "nowhere.properties cannot be read"],
    [["start", "--set", "node.id"], "name=value"],
    [start("log.retention.mss=1"), "the nearest one is log.retention.ms"],
    [start("log.segment.bytes=few"), 'the value is "few"; it must be a whole number'],
    [start("ottla.flush.policy=maybe"), "durable"],
  ])("%j", { timeout: 30_000 }, async (args, message) => {
    const { code, text } = await ottla(...args);
    expect(text).toContain(message);
    expect(text).not.toMatch(/^\s+at .*:\d+:\d+/m);
    expect(code).toBe(2);
  });

  it("a port that is in use", { timeout: 30_000 }, async () => {
    const path = join(folder, "busy");
    const args = start(`log.dir=${path}`).map((arg) => arg.replace("127.0.0.1:0", `127.0.0.1:${busyPort}`));
    const { code, text } = await ottla(...args);
    expect(text).toContain(`port ${busyPort}`);
    expect(text).toContain("is in use");
    expect(text).not.toMatch(/^\s+at .*:\d+:\d+/m);
    expect(code).toBe(2);
  });

  it("a port that is in use, with a launcher that waits for the exit", { timeout: 30_000 }, async () => {
    // The other listeners, and the channel to the launcher, are open by then.
    const args = [
      ...start(`log.dir=${join(folder, "busy-last")}`),
      "--set",
      "ottla.http.listener=127.0.0.1:0",
    ];
    args.push("--set", `listeners=PLAINTEXT://127.0.0.1:${busyPort}`);
    const child = spawn(process.execPath, [launcher, ...args], {
      cwd: folder,
      stdio: ["ignore", "ignore", "ignore", "ipc"],
      env: { ...process.env, OTTLA_CHILD: "1" },
    });
    const timer = setTimeout(() => child.kill("SIGKILL"), 20_000);
    const code = await new Promise<number | null>((resolve) => child.once("exit", resolve));
    clearTimeout(timer);
    expect(code).toBe(2);
  });

  it("folders that cannot be used: a file, and one in which no folder can be created", {
    timeout: 60_000,
  }, async () => {
    const file = join(folder, "file");
    writeFileSync(file, "");
    const paths = process.platform === "linux" ? [file, "/proc/ottla"] : [file];
    for (const path of paths) {
      const { code, text } = await ottla(...start(`log.dir=${path}`));
      expect(text).toContain(path);
      expect(text).not.toMatch(/^\s+at .*:\d+:\d+/m);
      expect([1, 2]).toContain(code);
    }
  });

  it("a data folder of another cluster, and of another node", { timeout: 60_000 }, async () => {
    const path = join(folder, "foreign");
    const ids = newClusterIds([1, 7]);
    await formatLogDirectory({
      path,
      clusterId: ids.clusterId,
      nodeId: 7,
      directoryId: ids.directories.get(7)!,
    });
    const asNode = await ottla(...start(`log.dir=${path}`));
    expect(asNode.text).toContain(path);
    expect(asNode.code).toBe(2);
    const other = newClusterIds([1]).clusterId;
    const asCluster = await ottla(...start(`log.dir=${path}`, `cluster.id=${other}`));
    expect(asCluster.text).toContain(other);
    expect(asCluster.code).toBe(2);
    for (const { text } of [asNode, asCluster]) expect(text).not.toMatch(/^\s+at .*:\d+:\d+/m);
  });
});
