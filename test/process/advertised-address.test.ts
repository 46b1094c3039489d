// test: what commands say when a broker advertises an address that does not lead to it.
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { describe, expect, it, vi } from "vitest";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import { QuickLook } from "../../tools/cli/incident/quick-look.ts";
import { reportIfSlow } from "../../tools/cli/incident/slow-command.ts";
import { until } from "../support/until.ts";
import { ottla } from "./command.ts";
import { runCluster } from "./running-cluster.ts";

const setting = "advertised.listeners (KAFKA_ADVERTISED_LISTENERS in a container)";
/** Half of the shortest time for which clients retry. */
const withinMs = 30_000;

async function expectNamed(address: string, reason: string): Promise<void> {
  await using running = await runCluster({
    brokers: 1,
    settings: { "advertised.listeners": `PLAINTEXT://${address}` },
  });
  const at = ["--bootstrap", running.cluster.bootstrap];
  const commands = [
    "cluster status",
    "topic create flights",
    "group list",
    "produce flights",
    "consume flights",
  ];
  for (const command of commands) {
    const { code, err } = await ottla([...command.split(" "), ...at], withinMs);
    expect(err, command).toMatch(`ottla: broker 1 advertises ${address}, but is unreachable from here`);
    for (const part of [reason, setting]) expect(err, command).toContain(part);
    expect([code, err.trimEnd().split("\n").length], `${command}: ${err}`).toEqual([1, 1]);
  }
  // Health checks in containers rely on these, which need only the bootstrap server.
  for (const command of ["cluster status --reachable", "topic list", "cluster quorum"])
    expect(await ottla([...command.split(" "), ...at]), command).toMatchObject({ code: 0 });
}

/** A development cluster leaves the fourth port of each ten unused. */
const unusedAddress = async (): Promise<string> => `127.0.0.1:${(await freeFirstPort("127.0.0.1", 1)) + 3}`;

describe("commands name the advertised address and the setting", { timeout: 180_000 }, () => {
  it("when nothing listens there", async () => {
    await expectNamed(await unusedAddress(), "ECONNREFUSED");
  });

  it("when nothing answers there", async () => {
    const sockets: Socket[] = [];
    const server = createServer((socket) => sockets.push(socket.on("error", () => {}))).listen(
      0,
      "127.0.0.1",
    );
    await once(server, "listening");
    try {
      await expectNamed(
        `127.0.0.1:${(server.address() as AddressInfo).port}`,
        "It is running, and answers at",
      );
    } finally {
      for (const socket of sockets) socket.destroy();
      server.close();
    }
  });

  it("when another broker answers there, and still do what that one can", async () => {
    await using running = await runCluster({
      brokers: 2,
      settingsOf: (_, [first]) => ({ "advertised.listeners": `PLAINTEXT://${first!.kafka}` }),
    });
    const { kafka } = running.cluster.broker(1);
    const { code, err } = await ottla(["cluster", "status", "--bootstrap", kafka]);
    expect(err).toContain(`broker 2 advertises ${kafka}, but is unreachable from here: broker 1 answers`);
    expect(code).toBe(1);
    expect(await ottla(["topic", "create", "flights", "--bootstrap", kafka])).toMatchObject({ code: 0 });
  });

  it("when another cluster answers there, which they leave alone", async () => {
    await using other = await runCluster({ brokers: 1 });
    await expectNamed(other.cluster.bootstrap, "a broker of another cluster");
    expect(await other.admin.listTopics({ internal: true })).toEqual([]);
  });
});

it("a slow command reports no outage if only the advertised address is wrong", {
  timeout: 180_000,
}, async () => {
  await using running = await runCluster({
    brokers: 1,
    settings: { "advertised.listeners": `PLAINTEXT://${await unusedAddress()}` },
  });
  using troubles = vi.spyOn(QuickLook.prototype, "troubles");
  using dispose = vi.spyOn(QuickLook.prototype, Symbol.dispose);
  using write = vi.spyOn(process.stderr, "write");
  using _ = reportIfSlow({ bootstrap: running.cluster.bootstrap });
  await until("the report has ended", () => dispose.mock.calls.length > 0);
  expect(troubles).toHaveResolvedWith([expect.stringContaining("does not respond")]);
  expect(write).not.toHaveBeenCalledWith(expect.stringContaining("keeps trying"));
});
