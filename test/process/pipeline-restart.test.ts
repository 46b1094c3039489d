// test: a pipeline with a fixed transactional id is killed, and started again.
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { expect, it, onTestFinished } from "vitest";
import { Cluster } from "../../testing/cluster.ts";

const client = new URL("../../client/index.ts", import.meta.url).href;
const program = `
  const { pipeline } = await import(${JSON.stringify(client)});
  await pipeline({
    ...JSON.parse(process.argv[1]),
    groupId: "g",
    transactionalId: "copier",
    from: ["in"],
    each: ({ value }, output) => output.send({ topic: "out", value }),
  });`;

/** Well below the 45 s after which the group would remove the dead member by itself. */
const soon = { interval: 20, timeout: 25_000 };

function start(options: object): ChildProcess {
  const args = ["--input-type=module", "--eval", program, JSON.stringify(options)];
  const child = spawn(process.execPath, args, { stdio: ["ignore", "ignore", "inherit"] });
  onTestFinished(() => void child.kill("SIGKILL"));
  return child;
}

it.each([
  ["classic", null],
  ["consumer", null],
  ["classic", "chosen"],
  ["consumer", "chosen"],
])(
  "resumes at once after kill -9: %s protocol, groupInstanceId %s",
  async (groupProtocol, groupInstanceId) => {
    await using cluster = await Cluster.start({ brokers: 1 });
    for (const name of ["in", "out"]) await cluster.createTopic(name, { partitions: 1 });
    const options = { bootstrap: cluster.bootstrap, consumer: { groupProtocol, groupInstanceId } };
    const admin = cluster.admin();
    for (const offset of [1, 2]) {
      const child = start(options);
      await cluster.producer().send({ topic: "in", value: "v" });
      await expect.poll(() => admin.listGroupOffsets("g"), soon).toMatchObject([{ offset }]);
      child.kill("SIGKILL");
      await once(child, "exit");
    }
  },
  90_000,
);
