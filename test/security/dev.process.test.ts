// test: `ottla dev --secure`, and the commands that work with a development cluster.
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import { Admin, Producer } from "../../client/index.ts";
import { ottla, ottlaJson, type RunningCommand, runCommand } from "../process/command.ts";
import { temporaryFolder } from "../process/running-cluster.ts";

async function dev(...args: string[]): Promise<RunningCommand> {
  const command = runCommand(["dev", "--no-console", ...args]);
  try {
    await expect.poll(() => command.output(), { timeout: 90_000 }).toContain("consume greetings");
  } catch (error) {
    await command.stop();
    throw error;
  }
  return command;
}

describe("ottla dev --secure", { timeout: 480_000 }, () => {
  it("admits only the admin, works with the other commands, and stays secure after a restart", async () => {
    using scratch = temporaryFolder("ottla-dev secure-");
    const port = await freeFirstPort("127.0.0.1", 3);
    const data = ["--data", scratch.path];
    const at = (name: string): string => join(scratch.path, "security", name);
    const asAdmin = ["--command-config", at("client.properties")];
    const expectClosed = async (): Promise<void> => {
      const refused = await ottla(["topic", "list", "--bootstrap", `127.0.0.1:${port}`]);
      expect(refused).toMatchObject({ code: 1, err: expect.stringContaining("TLS") });
    };

    await using first = await dev("--secure", "--port", String(port), ...data);
    expect(first.output()).toContain(`export OTTLA_COMMAND_CONFIG='${at("client.properties")}'`);
    await expectClosed();
    await ottlaJson(["topic", "create", "orders", "--partitions", "3", ...asAdmin]);
    const connection = JSON.parse(readFileSync(at("client.json"), "utf8"));
    expect(await ottlaJson(["security", "check", ...asAdmin])).toMatchObject({ problems: [] });

    await ottlaJson(["chaos", "kill", "2", ...data]);
    const listed = async () => {
      await using admin = new Admin(connection);
      return (await admin.describeCluster()).brokers.length;
    };
    await expect.poll(listed, { timeout: 30_000 }).toBe(2);
    expect(await ottla(["security", "check", ...asAdmin])).toMatchObject({
      code: 1,
      err: expect.stringContaining("broker 2 could not be checked"),
    });
    await using producer = new Producer(connection);
    await producer.send({ topic: "orders", value: "a suit" });
    await producer.close();
    await ottlaJson(["chaos", "start", "2", ...data]);
    await ottlaJson(["cluster", "status", "--wait", "60", ...asAdmin]);
    expect(await ottla(["watch", "--once", ...data])).toMatchObject({
      code: 0,
      out: expect.stringContaining("orders"),
    });
    const failover = await ottlaJson(["failover", "--kill", "leader", "--rounds", "1", ...data]);
    expect(failover).toMatchObject({ held: true });
    expect(await first.stop()).toBe(0);

    await using second = await dev("--port", String(port), ...data);
    await expectClosed();
    expect(JSON.parse(readFileSync(at("client.json"), "utf8"))).toEqual(connection);
    const read = await ottla(["consume", "orders", "--from-beginning", "--max", "1", ...asAdmin]);
    expect(read.out).toContain("a suit");

    for (const name of readdirSync(at(".")).filter((one) => one !== "ca.pem"))
      expect(statSync(at(name)).mode & 0o777, name).toBe(0o600);
    for (const id of [1, 2, 3]) expect(statSync(join(scratch.path, `broker-${id}`)).mode & 0o777).toBe(0o700);
    const written = [1, 2, 3].flatMap((id) =>
      ["broker.log", "server.properties"].map((name) =>
        readFileSync(join(scratch.path, `broker-${id}`, name)),
      ),
    );
    expect(written.join()).not.toContain("has no TLS");
    expect([first.output(), second.output(), ...written].join()).not.toContain(connection.sasl.password);
  });

  it("refuses a folder that was created without it", async () => {
    using scratch = temporaryFolder("ottla-dev-");
    const args = [
      "--brokers",
      "1",
      "--port",
      String(await freeFirstPort("127.0.0.1", 1)),
      "--data",
      scratch.path,
    ];
    await (await dev(...args)).stop();
    expect(await ottla(["dev", "--secure", ...args])).toMatchObject({
      code: 2,
      err: expect.stringContaining("created without --secure"),
    });
  });
});
