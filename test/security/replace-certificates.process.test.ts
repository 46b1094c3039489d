// test: `ottla security init` renews the nodes' certificate and replaces the CA while clients keep writing
// and reading. The nodes get each change one by one, as they would on separate machines.
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { copyFileSync, cpSync, readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import { expect, it } from "vitest";
import { DevCluster } from "../../cli/launch/dev-cluster.ts";
import { freeFirstPort, portsOf } from "../../cli/launch/ports.ts";
import { nodeSettings } from "../../cli/setup/file-texts.ts";
import { Admin } from "../../client/index.ts";
import { ottlaJson } from "../process/command.ts";
import { createTopic, inSync, temporaryFolder } from "../process/running-cluster.ts";
import { Traffic } from "./traffic.ts";

const ids = [1, 2, 3];

/** The serial number of the certificate that a listener presents. */
async function presented(address: string, ca: string): Promise<string> {
  const socket = connect({ host: "127.0.0.1", port: Number(address.split(":")[1]), ca });
  try {
    await once(socket, "secureConnect");
    return socket.getPeerX509Certificate()!.serialNumber;
  } finally {
    socket.destroy();
  }
}

it("replaces certificates and the CA under load without a failed write", { timeout: 480_000 }, async () => {
  using scratch = temporaryFolder("ottla-replace-");
  const secrets = join(scratch.path, "secrets");
  const read = (name: string): string => readFileSync(join(secrets, name), "utf8");
  const init = (...args: string[]) => ottlaJson(["security", "init", secrets, ...args]);
  const firstPort = await freeFirstPort("127.0.0.1", 3);
  const bootstrap = ids.map((id) => `127.0.0.1:${portsOf(firstPort, id).kafka}`).join(",");
  await init("--for=machines", "--host=127.0.0.1", "--bootstrap", bootstrap);
  const oldCa = read("ca.pem");
  const folderOf = (id: number): string => join(scratch.path, `machine-${id}`);
  for (const id of ids) cpSync(join(secrets, "node"), folderOf(id), { recursive: true });

  const cluster = await DevCluster.start({
    path: join(scratch.path, "cluster"),
    brokers: 3,
    firstPort,
    settings: { "inter.broker.listener.name": "SASL_SSL", "offsets.topic.num.partitions": "3" },
    settingsOf: ({ id, kafka }) => ({ ...nodeSettings(folderOf(id)), listeners: `SASL_SSL://${kafka}` }),
  });
  await using _stop = { [Symbol.asyncDispose]: () => cluster.stop() };
  await cluster.ready({ timeoutMs: 60_000 });
  const connection = JSON.parse(read("client.json"));
  await using admin = new Admin(connection);
  await createTopic(admin, "orders", 6, 3);
  await using traffic = new Traffic(connection, "orders");
  await traffic.progress();

  const deliver = async (...to: number[]): Promise<void> => {
    const { serialNumber } = new X509Certificate(read("node/node.pem"));
    for (const id of to) {
      for (const name of ["ca.pem", "node.pem"]) {
        copyFileSync(join(secrets, "node", name), join(folderOf(id), "next"));
        renameSync(join(folderOf(id), "next"), join(folderOf(id), name));
      }
      const seen = () => presented(cluster.broker(id).kafka, read("ca.pem"));
      await expect.poll(seen, { timeout: 30_000, interval: 200 }).toBe(serialNumber);
    }
    await traffic.progress();
  };
  // Open connections survive any change, so only new ones prove that both ends have reloaded. Brokers 1 and
  // 2 are never restarted.
  const reconnect = async (): Promise<void> => {
    await cluster.stopBroker(3);
    cluster.startBroker(3);
    await cluster.ready({ timeoutMs: 60_000 });
    await inSync(admin, "orders", 3);
    await admin.electLeaders({ election: "preferred" });
    await traffic.progress();
  };

  await init();
  await deliver(...ids);
  await init("--replace-ca", "trust");
  await deliver(...ids);
  await init("--replace-ca", "sign");
  await deliver(1, 3);
  await reconnect();
  await deliver(2);
  await init("--replace-ca", "finish");
  await deliver(...ids);
  await reconnect();
  await traffic.finish();

  for (const id of ids) expect(readFileSync(cluster.folder.logPath(id), "utf8")).not.toContain("has no TLS");
  expect(read("ca.pem")).not.toContain(oldCa);
  await using stale = new Admin({ ...connection, ssl: { ca: oldCa } });
  await expect(stale.listTopics()).rejects.toMatchObject({ code: "TLS_FAILED" });
});
