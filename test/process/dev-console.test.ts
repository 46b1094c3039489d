// test: the console of `ottla dev`: its port, its login, its failure, and that it and its children end.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { describe, expect, it } from "vitest";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import { Admin } from "../../client/index.ts";
import { describeProcess } from "../../tools/cli/launch/broker-process.ts";
import { flagsForCluster, readCluster, startBroker } from "../../tools/cli/launch/cluster-folder.ts";
import { connectionOf } from "../../tools/cli/options/connection.ts";
import { type DevWithConsole, devWithConsole, pollOptions } from "../console/dev-console.ts";
import { ottla, runCommand } from "./command.ts";
import { temporaryFolder } from "./running-cluster.ts";

const json = { partitions: [2], seconds: 30, warmupSeconds: 0, recordBytes: 100, acks: "all" as const };

const answers = ({ link }: DevWithConsole): Promise<boolean> =>
  fetch(link).then(
    ({ ok }) => ok,
    () => false,
  );

async function topicsIn(folder: string): Promise<string[]> {
  await using admin = new Admin(connectionOf(flagsForCluster(folder, {})));
  return (await admin.listTopics()).map(({ name }) => name).filter((name) => name.startsWith("bench-"));
}

describe("the console of ottla dev", { timeout: 240_000 }, () => {
  it("benchmarks a secure cluster, and leaves no topic when it is stopped meanwhile", async () => {
    using folder = temporaryFolder("ottla-dev-");
    await using stub = createServer((_, response) => response.end("{}")).listen(0, "127.0.0.1");
    await once(stub, "listening");
    const worker = `http://127.0.0.1:${(stub.address() as AddressInfo).port}`;
    await using dev = await devWithConsole(["--secure", "--brokers", "1", "--data", folder.path]);
    expect(new URL(dev.link).port).toBe(String(dev.port + 3));
    expect((await dev.api.benchmark.start.$post({ json: { ...json, partitions: [] } })).status).toBe(400);
    expect((await dev.api.benchmark.start.$post({ json })).status).toBe(200);
    expect((await dev.api.benchmark.start.$post({ json })).status).toBe(409);
    await expect.poll(() => topicsIn(folder.path), pollOptions).toHaveLength(1);
    await dev.stop();
    expect(await dev.ended).toMatchObject({ code: 0, out: `ready bootstrap=127.0.0.1:${dev.port}\n` });
    expect(await answers(dev)).toBe(false);

    await using again = await devWithConsole(["--data", folder.path, "--connect", worker], dev.port);
    expect(await topicsIn(folder.path)).toEqual([]);
    expect((await (await again.api.session.$get()).json()).connect?.url).toContain(worker);
  });

  it("takes another port if its own is in use, and ends after kill -9 of ottla dev", async () => {
    using folder = temporaryFolder("ottla-dev-");
    const port = await freeFirstPort("127.0.0.1", 1);
    await using other = createServer().listen(port + 3, "127.0.0.1");
    await once(other, "listening");
    await using dev = await devWithConsole(["--brokers", "1", "--data", folder.path], port);
    expect(new URL(dev.link).port).not.toBe(String(port + 3));
    expect(await answers(dev)).toBe(true);
    await dev.api.failover.processes.change.$post({ json: { id: 1, action: "pause" } });
    const { pid } = readCluster(folder.path).brokers[0]!;
    await expect.poll(() => describeProcess(pid)?.isPaused, pollOptions).toBe(true);
    expect((await dev.api.benchmark.start.$post({ json })).status).toBe(409);
    process.kill(dev.pid, "SIGKILL");
    await expect.poll(() => answers(dev), pollOptions).toBe(false);
    await expect.poll(() => describeProcess(pid), pollOptions).toBeNull();
  });

  it("neither reports nor restarts a broker that Ctrl-C ends before the console", async () => {
    using folder = temporaryFolder("ottla-dev-");
    await using dev = await devWithConsole(["--brokers", "1", "--restart", "--data", folder.path]);
    await dev.api.benchmark.start.$post({ json });
    await expect.poll(() => topicsIn(folder.path), pollOptions).toHaveLength(1);
    for (const pid of [dev.pid, readCluster(folder.path).brokers[0]!.pid]) process.kill(pid, "SIGINT");
    expect(await dev.ended).toMatchObject({ code: 0, err: expect.not.stringContaining("start it again") });
  });

  it("keeps ottla dev waiting only for a broker that was killed from a page", async () => {
    using folder = temporaryFolder("ottla-dev-");
    await using dev = await devWithConsole(["--brokers", "1", "--data", folder.path]);
    expect((await dev.api.failover.processes.change.$post({ json: { id: 1, action: "kill" } })).status).toBe(
      200,
    );
    await expect.poll(() => readCluster(folder.path).brokers[0]!.pid, pollOptions).toBe(0);
    await expect.poll(() => dev.output(), pollOptions).toContain("ottla dev keeps running");
    expect((await dev.api.benchmark.start.$post({ json })).status).toBe(409);
    await startBroker(folder.path, 1);
    expect(dev.output()).not.toContain("exits in");
    await ottla(["chaos", "kill", "1", "--data", folder.path]);
    expect(await dev.ended).toMatchObject({
      code: 1,
      err: expect.stringContaining("all brokers have exited"),
    });
  });

  it("can fail without taking the cluster with it", async () => {
    const port = String(await freeFirstPort("127.0.0.1", 1));
    await using dev = runCommand(["dev", "--brokers", "1", "--port", port, "--connect", "not a URL"]);
    await expect.poll(() => dev.output(), pollOptions).toMatch(/the console did not start: --connect should/);
    expect((await ottla(["topic", "list", "--bootstrap", `127.0.0.1:${port}`])).code).toBe(0);
    expect((await ottla(["dev", "--no-console", "--connect", "unused"])).code).toBe(2);
  });
});
