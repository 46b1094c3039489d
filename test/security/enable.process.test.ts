// test: follows docs/operate/security/enable.md: a cluster of a release without security is upgraded
// and then secured, while everything is at work.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { parseProperties } from "../../base/formats/properties.ts";
import { freePort, isPortFree } from "../../base/real/free-ports.ts";
import { connectionFromProperties } from "../../client/core.ts";
import { Admin, Producer } from "../../client/index.ts";
import type { DevCluster } from "../../tools/cli/launch/dev-cluster.ts";
import { nodeSettings } from "../../tools/cli/security/init/file-texts.ts";
import { EverythingAtWork, fewPartitions } from "../operator/everything-at-work.ts";
import { skipWhen } from "../parts/missing.ts";
import { ottla, ottlaJson } from "../process/command.ts";
import { allInSync, createTopic, runCluster, temporaryFolder } from "../process/running-cluster.ts";
import { earlierRelease, isInHistory } from "../upgrade/earlier-release.ts";
import { Traffic } from "./traffic.ts";

const release = "f302874";
const missing = isInHistory(release) ? null : `${release} is not in the history of this clone`;
const ids = [1, 2, 3];

const propertiesIn = (path: string): Map<string, string> =>
  new Map(parseProperties(readFileSync(path, "utf8")).map(({ name, value }) => [name, value]));

/** Restarts each broker with changed settings. Null removes a setting. */
async function roll(
  { cluster, admin, traffic }: { cluster: DevCluster; admin: Admin; traffic: { progress(): Promise<void> } },
  change: (id: number) => Record<string, string | null>,
): Promise<void> {
  for (const id of ids) {
    await cluster.stopBroker(id);
    const own = propertiesIn(cluster.folder.propertiesPath(id));
    for (const [name, value] of Object.entries(change(id))) {
      if (value === null) own.delete(name);
      else own.set(name, value);
    }
    cluster.folder.writeProperties(id, Object.fromEntries(own));
    cluster.startBroker(id);
    await cluster.ready({ timeoutMs: 120_000, only: id });
    await allInSync(admin);
    await traffic.progress();
  }
}

async function succeeds(...args: string[]): Promise<string> {
  const ended = await ottla(args);
  expect(ended, `ottla ${args.join(" ")}: ${ended.err}`).toMatchObject({ code: 0 });
  return ended.out;
}

describe("a running cluster", skipWhen(missing), () => {
  it("is upgraded and then secured without a failed call", { timeout: 900_000 }, async () => {
    using earlier = earlierRelease(release);
    using scratch = temporaryFolder("ottla-enable-");
    const launchers = new Map(ids.map((id) => [id, earlier.launcher]));
    await using running = await runCluster({
      brokers: 3,
      settings: fewPartitions,
      launcherOf: (id) => launchers.get(id),
    });
    const { cluster } = running;
    const open = ["--bootstrap", cluster.bootstrap];
    await createTopic(running.admin, "orders", 3, 3);
    await using traffic = new Traffic({ bootstrap: cluster.bootstrap }, "orders");

    const registryPorts = [await freePort(), await freePort(), await freePort()];
    await roll({ cluster, admin: running.admin, traffic }, (id) => {
      launchers.delete(id);
      return { "ottla.schemas.listener": `127.0.0.1:${registryPorts[id - 1]}` };
    });
    expect(await ottlaJson(["cluster", "upgrade", ...open])).toMatchObject({ from: 3, done: true });
    await traffic.finish();
    await using work = await EverythingAtWork.start({ bootstrap: cluster.bootstrap });
    const before = { cluster, admin: running.admin, traffic: work };

    const addresses: string[] = [];
    for (const _ of ids) addresses.push(`127.0.0.1:${await freePort()}`);
    const bootstrap = addresses.join(",");
    const secrets = join(scratch.path, "secrets");
    await succeeds(
      "security",
      "init",
      secrets,
      "--for=machines",
      "--host=127.0.0.1",
      "--bootstrap",
      bootstrap,
    );
    const asAdmin = ["--command-config", join(secrets, "client.properties")];
    const auditLog = (id: number): string => join(scratch.path, `audit-${id}.log`);
    await roll(before, (id) => ({
      ...nodeSettings(join(secrets, "node")),
      listeners: `PLAINTEXT://${cluster.broker(id).kafka},SASL_SSL://${addresses[id - 1]}`,
      "inter.broker.listener.name": "SASL_SSL",
      "ottla.peer.tls.mode": "accept",
      "ottla.authorizer.mode": "audit",
      "ottla.schemas.allow.plaintext": "true",
      "ottla.audit.log.file": auditLog(id),
    }));
    await roll(before, () => ({ "ottla.peer.tls.mode": "prefer" }));

    // The applications move to the new listener with a login but no ACLs, and get them from what they did.
    const saved = join(scratch.path, "shop.properties");
    await succeeds("user", "add", "shop", "--save", saved, ...asAdmin);
    const shop = { ...connectionFromProperties(propertiesIn(saved)), bootstrap };
    await work.pause();
    await work.resume(shop);
    const audited = ids.map((id) => readFileSync(auditLog(id), "utf8")).join("");
    expect(audited).toMatch(/^(?=.*"kind":"login")(?=.*"listener":"PLAINTEXT")(?=.*User:ANONYMOUS)/m);
    expect((await ottla(["security", "check", ...asAdmin])).code).toBe(1);
    await succeeds("acl", "learn", "User:shop", "--execute", ...asAdmin, "--log", ...ids.map(auditLog));

    await succeeds("config", "set", "--all-brokers", "ottla.authorizer.mode=enforce", ...asAdmin);
    await expect.poll(() => running.admin.listTopics(), { timeout: 30_000 }).toEqual([]);
    await work.progress();
    await running.admin.close();

    await using admin = new Admin(JSON.parse(readFileSync(join(secrets, "client.json"), "utf8")));
    await roll({ cluster, admin, traffic: work }, (id) => ({
      listeners: `SASL_SSL://${addresses[id - 1]}`,
      "ottla.peer.tls.mode": null,
      "ottla.authorizer.mode": null,
      "ottla.schemas.allow.plaintext": null,
    }));
    await work.finish();
    for (const { kafka } of cluster.brokers)
      expect(await isPortFree("127.0.0.1", Number(kafka.split(":")[1]))).toBe(true);
    await using producer = new Producer(shop);
    await expect(producer.send({ topic: "orders", value: "a hat" })).rejects.toThrow(/User:shop.*orders/);
    expect(await succeeds("security", "check", ...asAdmin)).toContain("no problems found");
  });
});
