// test: a move and a standby work with exactly the rights in docs/guide/move.md and docs/operate/standby.md,
// and the guards of `promote` and `recover` do not pass for a login that cannot check them.
import { afterEach, beforeEach, expect, it } from "vitest";
import { Consumer } from "../../client/index.ts";
import { recordsOf } from "../connect/test-worker.ts";
import { runCommand } from "../process/command.ts";
import { until } from "../support/until.ts";
import { CommandsFixture } from "./commands-fixture.ts";

const sourceRights = [
  "read,describe-configs topic:*",
  "describe,describe-configs group:*",
  "describe cluster",
];
const targetRights = ["all topic:*", "read,alter-configs group:*", "alter cluster"];
const start = [{ topic: "orders", partition: 0, offset: 1 }];

let primary: CommandsFixture;
let standby: CommandsFixture;

beforeEach(async () => {
  [primary, standby] = await Promise.all([CommandsFixture.start(), CommandsFixture.start()]);
  await primary.cluster.createTopic("orders", { partitions: 1 });
  await primary.cluster.producer().send({ topic: "orders", value: "a" });
  await primary.cluster.admin().alterGroupOffsets("billing", start);
});
afterEach(() => Promise.all([primary?.stop(), standby?.stop()]));

type Team = Awaited<ReturnType<CommandsFixture["addTeam"]>>;

const from = ({ login, file }: Team): string[] => ["--from", login.bootstrap, "--from-config", file];

/** Runs a mirror until it has caught up. Returns its output. */
async function copy(source: Team, target: Team, ...flags: string[]): Promise<string> {
  await using running = runCommand([
    "mirror",
    "run",
    ...from(source),
    "--command-config",
    target.file,
    ...flags,
  ]);
  await until("it has caught up", () => running.output().includes("caught up"), { state: running.output });
  expect(await running.stop()).toBe(0);
  return running.output();
}

it("a move takes along a queue, its settings and the progress of its redrives", async () => {
  await primary.cluster.admin().alterShareGroupOffsets("mailers", start);
  await primary.out("config set --group mailers share.delivery.count.limit=10");
  await primary.out("topic create orders-dlq");
  const headers = { "ottla-error-topic": "orders", "ottla-error-partition": "0", "ottla-error-offset": "0" };
  await primary.cluster.producer().send({ topic: "orders-dlq", value: "b", headers });
  await primary.out("group redrive mailers --execute --force");
  const source = await primary.addTeam("mirror", ...sourceRights);
  const target = await standby.addTeam("mirror", ...targetRights);
  await target.out("mirror plan", ...from(source));
  expect(await copy(source, target, "--topics", "orders.*,_ottla_redrives")).not.toMatch(
    /no topic|to --topics|not allowed/,
  );
  await target.out("mirror verify", ...from(source));
  await target.out("mirror promote --all --quiet-for 1ms --execute", ...from(source));
  expect(await standby.out("group describe mailers")).toContain("dead letters in orders-dlq: 0");
  expect(await standby.out("config describe --group mailers")).toMatch(/count\.limit\W+10/);
  expect(await standby.cluster.admin().listGroupOffsets("billing")).toMatchObject(start);
});

it("a standby fails over and goes back, but not past a group or a rehearsal that is hidden", async () => {
  const first = await primary.addTeam("mirror", ...targetRights);
  const second = await standby.addTeam("mirror", ...targetRights);
  await copy(first, second);
  await second.out("mirror failover --all --rehearsal --execute");
  const blind = await standby.addTeam("blind", "read,describe-configs topic:*");
  const swapped = await first.run("mirror recover orders --execute", ...from(blind));
  expect([swapped.code, swapped.err]).toEqual([1, expect.stringContaining("may only be rehearsing")]);

  await second.out("mirror failover --all --execute");
  await standby.cluster.producer().send({ topic: "orders", value: "b" });
  await primary.cluster.producer().send({ topic: "orders", value: "stray" });
  const recover = `mirror recover --all --save-to ${primary.folder}`;
  {
    await using reader = new Consumer({ ...primary.cluster.connection, groupId: "billing" });
    await reader.subscribe(["orders"]);
    void reader.run({ eachRecord() {} });
    await expect.poll(() => primary.out("group list")).toContain("Stable");
    const narrow = await primary.addTeam("narrow", "all topic:*", "alter cluster");
    expect((await narrow.run(recover, ...from(second))).err).toContain("groups are reading (perhaps billing");
  }
  await first.out(`${recover} --execute`, ...from(second));
  await copy(second, first);
  expect(await first.out("mirror promote --all --execute", ...from(second))).toContain(
    "read-only at the source",
  );
  expect((await recordsOf(primary.cluster, "orders")).map(({ value }) => String(value))).toEqual(["a", "b"]);
});

it("a promotion leaves no hidden group behind, unless the mirror names its groups", async () => {
  const source = await primary.addTeam("mirror", "read,describe-configs topic:*", "describe group:billing");
  const target = await standby.addTeam("mirror", ...targetRights);
  const promote = "mirror promote --all --quiet-for 1ms --execute";
  await copy(source, target);
  const { code, err } = await target.run(promote, ...from(source));
  expect([code, err]).toEqual([1, expect.stringMatching(/cannot check which groups.*group:\*.*--groups/)]);
  await copy(source, target, "--groups", "billing.*");
  expect((await target.run(promote, ...from(source))).err).toContain("describe on group:billing*");
  await copy(source, target, "--groups", "billing");
  expect(await target.out(promote, ...from(source))).toContain("groups moved: 1");
});
