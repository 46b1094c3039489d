// test: consumer groups with confluent-kafka, a Python client with a newer librdkafka than kcat's. Skipped,
// with a message, if it is not installed.
import { execFile } from "node:child_process";
import { describe, expect, it } from "vitest";
import { skipWhen } from "../parts/missing.ts";
import { python, pythonCommand } from "../process/mixed-group/python.ts";
import { committed, groupFixture, testGroupMembers } from "./group-suite.ts";

const script = new URL("python/group-admin.py", import.meta.url).pathname;

describe("confluent-kafka in groups", skipWhen(python.missing), () => {
  const fixture = groupFixture();

  /** The result of a call of its admin client. */
  async function admin(call: string, args: object): Promise<unknown> {
    const { bootstrap } = fixture().cluster;
    const argv = [script, call, JSON.stringify({ bootstrap, ...args })];
    return JSON.parse(await runToEnd(pythonCommand!, argv));
  }

  testGroupMembers(fixture, python, { sharing: { assignor: "range" }, isStatic: true });

  it("moves only the partitions that must move, with cooperative-sticky", async () => {
    const values = await fixture().createTopic("sticky", 60);
    await using run = fixture().run("sticking", "sticky");
    const cooperative = { assignor: "cooperative-sticky" };
    const first = run.add(python, cooperative);
    await run.processed(values);
    const had: number[] = [];
    first.onAssignment = ({ partitions }) => had.push(partitions.length);
    const second = run.add(python, cooperative);
    await run.shared();
    expect(Math.min(...had)).toBe(3);
    values.push(...(await fixture().send("sticky", 60, 120)));
    await run.processed(values);
    await run.stop(second);
    await run.shared();
    expect(run.repeated).toEqual([]);
  }, 60_000);

  it("lists, describes, resets and deletes groups", async () => {
    const group = "administered";
    const topic = "administered";
    const values = await fixture().createTopic(topic, 60);
    await using run = fixture().run(group, topic);
    const member = run.add(python, { assignor: "range" });
    await run.processed(values);
    await committed(fixture(), { group, topic, records: 60 });
    expect(await admin("list", {})).toContainEqual({ group, state: "STABLE", isSimple: false });
    expect(await admin("describe", { group })).toMatchObject({
      state: "STABLE",
      assignor: "range",
      members: [{ clientId: "rdkafka", host: "/127.0.0.1", partitions: [0, 1, 2, 3, 4, 5] }],
    });
    expect(await admin("delete", { group })).toBe("NON_EMPTY_GROUP");
    expect(await admin("alter", { group, topic, offset: 3 })).toBe("UNKNOWN_MEMBER_ID");
    await run.stop(member);
    expect(await admin("describe", { group })).toMatchObject({ state: "EMPTY", members: [] });
    expect(await admin("offsets", { group, topic })).toEqual([10, 10, 10, 10, 10, 10]);
    expect(await admin("alter", { group, topic, offset: 3 })).toBe("done");
    expect(await admin("offsets", { group, topic })).toEqual([3, 3, 3, 3, 3, 3]);
    expect(await admin("delete", { group })).toBe("done");
    expect(await admin("delete", { group })).toBe("GROUP_ID_NOT_FOUND");
    expect(await admin("offsets", { group, topic })).toEqual([-1001, -1001, -1001, -1001, -1001, -1001]);
  }, 60_000);

  it("sends the expected API versions", async () => {
    const values = await fixture().createTopic("spoken", 60);
    await using run = fixture().run("speakers", "spoken");
    const member = run.add(python);
    await run.processed(values);
    await run.stop(member);
    const own = [...member.requests].filter((one) => /Group|Offset(Commit|Fetch)|Coordinator/.test(one));
    expect(own.sort()).toEqual([
      "FindCoordinator 2",
      "JoinGroup 5",
      "LeaveGroup 1",
      "OffsetCommit 9",
      "OffsetFetch 9",
      "SyncGroup 3",
    ]);
  }, 60_000);
});

const timeoutMs = 30_000;

/** Runs a command and returns its output, without blocking this process, which runs the brokers. */
function runToEnd(command: string, args: readonly string[]): Promise<string> {
  return new Promise((resolve, reject) => {
    execFile(command, args, { timeout: timeoutMs }, (error, stdout, stderr) => {
      if (error === null) resolve(stdout);
      else reject(new Error(`${command} ${args.join(" ")}: ${error.message}\n${stderr}`));
    });
  });
}
