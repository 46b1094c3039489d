// test: `ottla broker join` with a folder that already belongs to a cluster.
import { rmSync } from "node:fs";
import { expect, it, onTestFinished } from "vitest";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import { Admin } from "../../client/index.ts";
import { joinedClusterId } from "../../services/format.ts";
import { Cluster } from "../../testing/index.ts";
import { portsOf } from "../../tools/cli/launch/ports.ts";
import { until } from "../support/until.ts";
import { ottla, ottlaJson, type RunningCommand, runCommand } from "./command.ts";
import { temporaryFolder } from "./running-cluster.ts";

const timeout = 180_000;
const authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";

/** Two voters, both stopped. Node 1 began alone, so it is recorded at 127.0.0.1. */
async function stoppedPair(settings: (peerPort: number) => string[] = () => []) {
  const port = await freeFirstPort("127.0.0.1", 2);
  const folder = temporaryFolder("ottla-rejoin-");
  const running: RunningCommand[] = [];
  const stop = () => Promise.all(running.map((one) => one.stop()));
  onTestFinished(() => stop().then(() => folder[Symbol.dispose]()));
  const run = (args: string[]): RunningCommand => running[running.push(runCommand(args)) - 1]!;
  const data = (id: number): string => `${folder.path}/${id}`;
  const bootstrap = `127.0.0.1:${port}`;
  const { peer, http } = portsOf(port, 1);
  const own = [
    "node.id=1",
    `log.dirs=${data(1)}`,
    `listeners=PLAINTEXT://${bootstrap}`,
    `ottla.http.listener=127.0.0.1:${http}`,
    ...settings(peer),
  ];
  const first = (...more: string[]) => run(["start", ...[...own, ...more].flatMap((one) => ["--set", one])]);
  const joining = `broker join 2 --controller --bootstrap ${bootstrap} --port ${portsOf(port, 2).kafka}`;
  const second = (...more: string[]) => run([...joining.split(" "), "--data", data(2), ...more]);
  const ready = (id: number, { output }: RunningCommand) =>
    until(
      `node ${id} is ready`,
      async () => (await fetch(`http://127.0.0.1:${portsOf(port, id).http}/readyz`)).ok,
      { retriesErrors: true, timeoutMs: 60_000, state: output },
    );
  await ready(1, first());
  await ready(2, second());
  await ottlaJson(["cluster", "add-voter", "2", "--bootstrap", bootstrap]);
  await stop();
  return { first, second, ready, stop, data, bootstrap, peer };
}

const says = ({ output }: RunningCommand, text: string) =>
  until(text, () => output().includes(text), { timeoutMs: 60_000, state: output });

it("dials the first node's registered address, and restarts after a recovery", { timeout }, async () => {
  const { first, second, ready, stop, data, peer } = await stoppedPair((port) => [
    `ottla.peer.advertised.listener=localhost:${port}`,
  ]);
  const early = second();
  await says(early, `localhost:${peer}`);
  await Promise.all([ready(1, first()), ready(2, early)]);
  await stop();
  expect(await ottla(["cluster", "recover", data(2), "--yes"])).toMatchObject({ code: 0 });
  await ready(2, second());
});

it("does not run as an open broker of a cluster that was secured meanwhile", { timeout }, async () => {
  const { first, second, stop, bootstrap } = await stoppedPair();
  const early = second("--bootstrap", `127.0.0.1:${await freeFirstPort("127.0.0.1", 1)}`);
  await says(early, "node started");
  first(authorizer);
  expect(await early.ended).toMatchObject({ code: 2, err: expect.stringContaining("--set authorizer") });
  await stop();
  await says(
    first(`listeners=SASL_PLAINTEXT://${bootstrap}`, "sasl.enabled.mechanisms=SCRAM-SHA-512"),
    "node started",
  );
  expect(await second().ended).toMatchObject({ code: 1, err: expect.stringContaining("requires a login") });
});

it("does not start alone without the authorizer of a cluster that has ACLs", { timeout }, async () => {
  const { first, second, ready, stop, data, bootstrap } = await stoppedPair();
  const secured = [authorizer, "super.users=User:ANONYMOUS"];
  const flags = secured.flatMap((one) => ["--set", one]);
  await Promise.all([ready(1, first(...secured)), ready(2, second(...flags))]);
  await using admin = new Admin({ bootstrap });
  await admin.createAcls([
    {
      principal: "User:shop",
      host: "*",
      operation: "READ",
      permission: "ALLOW",
      resourceType: "TOPIC",
      resourceName: "orders",
      patternType: "LITERAL",
    },
  ]);
  await stop();
  await says(second(...flags), "node started");
  await stop();
  const open = second("--set", `log.dirs=${data(2)},${data(2)}-new`);
  await says(open, "waiting for it. The cluster has ACLs");
  expect(open.output()).not.toContain("node started");
  await stop();
  await Promise.all([ready(1, first()), ready(2, second("--set", "authorizer.class.name="))]);
});

it("stops a first node that has returned empty, as a new cluster", { timeout }, async () => {
  const { first, second, ready, data } = await stoppedPair();
  rmSync(data(1), { recursive: true });
  const emptied = first();
  await ready(1, emptied);
  await says(second(), "keep this folder");
  await emptied.ended;
  expect(emptied.output()).toContain("an older one still has it as a voter");
});

it("refuses the folder of another cluster", { timeout }, async () => {
  const { second, data } = await stoppedPair();
  await using other = await Cluster.start({ brokers: 2 });
  const { code, err } = await second("--bootstrap", other.bootstrap).ended;
  expect(code).toBe(2);
  expect(err).toContain(`cluster ${joinedClusterId([data(2)])}`);
});
