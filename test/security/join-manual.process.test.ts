// test: adds brokers to a secured cluster with the commands of docs/operate/scaling.md, in a shell. The first
// node follows docs/operate/security/deploy.md. Only host names, ports and folders are replaced.
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, it } from "vitest";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import { Admin, Consumer, Producer } from "../../client/index.ts";
import { portsOf } from "../../tools/cli/launch/ports.ts";
import { connectionOf } from "../../tools/cli/options/connection.ts";
import { blocksOf, readPages } from "../manual/pages.ts";
import { ottlaJson, runCommand } from "../process/command.ts";
import { inSync, temporaryFolder } from "../process/running-cluster.ts";
import { root } from "../support/tidy/source-tree.ts";
import { until } from "../support/until.ts";

const timeout = 300_000;
const stack = new AsyncDisposableStack();
const scratch = stack.use(temporaryFolder("ottla-join-")).path;
const secrets = join(scratch, "secrets");
/** The first node's certificate does not have this name. */
const newHost = "localhost";
let firstPort: number;
let admin: Admin;

function blockWith(path: string, words: string): string {
  return blocksOf(readPages(path)[0]!).find(({ text }) => text.includes(words))!.text;
}

/** The arguments for `sh`. With `exec`, signals reach the command. */
const shell = (script: string): string[] => [
  "-ec",
  script.replace(/^ottla /m, `exec "${process.execPath}" "${root}/bin/ottla.mjs" `),
];

/** Copies the nodes' files to a machine, and returns its /etc/ottla/security. */
function copyFilesTo(id: number): string {
  const folder = join(scratch, `security-${id}`);
  cpSync(join(secrets, "node"), folder, { recursive: true });
  const settings = join(folder, "server.properties");
  writeFileSync(settings, readFileSync(settings, "utf8").replaceAll("/etc/ottla/security", folder));
  return folder;
}

const asAdmin = (line: string) =>
  ottlaJson([...line.split(" "), "--command-config", join(secrets, "client.properties")]);

function untilReady(host: string, id: number, state: () => string): Promise<unknown> {
  const isReady = async () => (await fetch(`http://${host}:${portsOf(firstPort, id).http}/readyz`)).ok;
  return until(`node ${id} is ready`, isReady, { retriesErrors: true, timeoutMs: 90_000, state });
}

async function joinAs(id: number, flags: string): Promise<AsyncDisposable> {
  const script = blockWith("docs/operate/scaling.md", "--tls-ca")
    .replace("join 4", `join ${id} ${flags}`)
    .replace("broker-1:9092", `127.0.0.1:${firstPort}`)
    .replaceAll("broker-4", newHost)
    .replace(/(?<=--port |localhost:)9092/g, String(portsOf(firstPort, id).kafka))
    .replace("/var/lib/ottla", join(scratch, `data-${id}`))
    .replace("/etc/ottla/security", copyFilesTo(id));
  const child = spawn("sh", shell(script), { stdio: ["ignore", "pipe", "pipe"] });
  const exited = once(child, "exit");
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (output += text));
  const stop = async (): Promise<void> => {
    child.kill("SIGTERM");
    await exited;
  };
  stack.defer(stop);
  await untilReady(newHost, id, () => output);
  return { [Symbol.asyncDispose]: stop };
}

beforeAll(async () => {
  firstPort = await freeFirstPort("127.0.0.1", 3);
  const { kafka, peer, http } = portsOf(firstPort, 1);
  const target = ["--for", "machines", "--host", "127.0.0.1", "--bootstrap", `127.0.0.1:${kafka}`];
  await ottlaJson(["security", "init", secrets, ...target]);
  const config = join(copyFilesTo(1), "server.properties");
  const listeners = blockWith("docs/operate/security/deploy.md", "CLIENTS://")
    .replace("a.example.org:9092", `127.0.0.1:${kafka}`)
    .replace("a.example.org:9093", `127.0.0.1:${peer}`);
  const own = `node.id=1\nlog.dirs=${scratch}/data-1\nottla.http.listener=127.0.0.1:${http}\n`;
  writeFileSync(config, listeners + own, { flag: "a" });
  const first = stack.use(runCommand(["start", "--config", config]));
  await untilReady("127.0.0.1", 1, first.output);
  admin = stack.use(new Admin(JSON.parse(readFileSync(join(secrets, "client.json"), "utf8"))));
  await asAdmin(`user add shop --role producer:orders --role consumer:orders --save ${scratch}/shop`);
  const [addName] = /ottla security init [^`]+/.exec(readPages("docs/operate/scaling.md")[0]!.text)!;
  await promisify(execFile)("sh", shell(addName.replace("broker-4", newHost)), { cwd: scratch });
}, timeout);
afterAll(() => stack.disposeAsync(), timeout);

it("adds a broker that replicates, enforces logins and ACLs, and restarts", { timeout }, async () => {
  const { kafka, http } = portsOf(firstPort, 2);
  const bootstrap = `${newHost}:${kafka}`;
  const shop = connectionOf({ bootstrap, commandConfig: join(scratch, "shop") });
  for (const name of ["orders", "salaries"]) await asAdmin(`topic create ${name} --partitions 2`);
  {
    await using _broker = await joinAs(2, "");
    await asAdmin("topic alter orders --replication 2");
    await inSync(admin, "orders", 2);
    await asAdmin("cluster rebalance --execute");
    const [orders] = await admin.describeTopics(["orders"]);
    expect(orders!.partitions.flatMap(({ replicas }) => replicas[0]).sort()).toEqual([1, 2]);
    await using producer = new Producer(shop);
    for (const partition of [0, 1]) await producer.send({ topic: "orders", partition, value: "suit" });
    await expect(producer.send({ topic: "salaries", value: "1" })).rejects.toThrow(/salaries/);
    await using anonymous = new Admin({ bootstrap, ssl: shop.ssl! });
    await expect(anonymous.listTopics()).rejects.toThrow(/SASL|log in|login/);
    expect((await fetch(`http://${newHost}:${http}/metrics`)).ok).toBe(false);
    expect(await asAdmin("security check")).toMatchObject({ problems: [] });
  }
  await joinAs(2, "");
  await inSync(admin, "orders", 2);
  await using consumer = new Consumer(shop);
  expect(await Array.fromAsync(consumer.range({ topic: "orders" }))).toHaveLength(2);
});

it("adds a controller that can become a voter", { timeout }, async () => {
  await joinAs(3, "--controller");
  await asAdmin("cluster add-voter 3");
  const { voters } = await admin.describeQuorum();
  expect(voters.map(({ id }) => id).sort()).toEqual([1, 3]);
  // With two voters, this needs both.
  await asAdmin("topic create returns --replication 2");
  await inSync(admin, "returns", 2);
});
