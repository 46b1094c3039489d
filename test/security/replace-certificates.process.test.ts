// test: `ottla security init` renews the nodes' certificate and replaces the CA, and passwords are changed,
// while everything is at work. The nodes get each change one by one, as they would on separate machines.
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { copyFileSync, cpSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import { expect, it } from "vitest";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import { issueCertificate } from "../../base/real/tls/authority.ts";
import { Admin } from "../../client/index.ts";
import { DevCluster } from "../../tools/cli/launch/dev-cluster.ts";
import { portsOf } from "../../tools/cli/launch/ports.ts";
import { nodeSettings } from "../../tools/cli/security/init/file-texts.ts";
import { EverythingAtWork, fewPartitions, rolesOfWork } from "../operator/everything-at-work.ts";
import { ottla, ottlaJson } from "../process/command.ts";
import { allInSync, temporaryFolder } from "../process/running-cluster.ts";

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

it("replaces certificates, the CA and passwords without a failed call", { timeout: 480_000 }, async () => {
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
    settings: { "inter.broker.listener.name": "SASL_SSL", ...fewPartitions },
    schemas: true,
    settingsOf: ({ id, kafka }) => ({ ...nodeSettings(folderOf(id)), listeners: `SASL_SSL://${kafka}` }),
  });
  await using _stop = { [Symbol.asyncDispose]: () => cluster.stop() };
  await cluster.ready({ timeoutMs: 60_000 });
  const connection = JSON.parse(read("client.json"));
  await using admin = new Admin(connection);
  const asAdmin = ["--command-config", join(secrets, "client.properties")];
  const addUser = async (username: string) => {
    const password = `the password of ${username}`;
    const file = join(scratch.path, username);
    writeFileSync(file, password);
    await ottlaJson(["user", "add", username, "--new-password-file", file, ...rolesOfWork(), ...asAdmin]);
    return { ...connection, sasl: { ...connection.sasl, username, password } };
  };
  await using work = await EverythingAtWork.start(await addUser("shop"));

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
    await work.progress();
  };
  // Open connections survive any change, so only new ones prove that both ends have reloaded. Brokers 1 and
  // 2 are never restarted.
  const reconnect = async (): Promise<void> => {
    await cluster.stopBroker(3);
    cluster.startBroker(3);
    await cluster.ready({ timeoutMs: 60_000 });
    await allInSync(admin);
    await admin.electLeaders({ election: "preferred" });
    await work.progress();
  };

  const problems = async (): Promise<string[]> =>
    JSON.parse((await ottla(["security", "check", "--json", ...asAdmin])).out).problems;

  // Many authorities issue certificates only for servers.
  const forServers = await issueCertificate(
    { key: read("ca.key"), certificate: oldCa },
    { commonName: "ottla-node", hosts: ["127.0.0.1"], usage: "server" },
  );
  writeFileSync(join(folderOf(1), "node.pem"), forServers.key + forServers.certificate);
  await expect
    .poll(problems, { timeout: 60_000 })
    .toEqual([expect.stringMatching(/^broker 1: new TLS stores were not taken.*clientAuth/)]);

  await init();
  await deliver(...ids);
  await init("--replace-ca", "trust");
  await deliver(...ids);
  await init("--replace-ca", "sign");
  await deliver(1, 3);
  expect(await problems()).toEqual([]);
  await reconnect();
  await deliver(2);
  await init("--replace-ca", "finish");
  await deliver(...ids);

  // The applications move to a second user, and the admin gets a new password.
  const second = await addUser("shop-2");
  await work.pause();
  await work.resume(second);
  await ottlaJson(["user", "delete", "shop", ...asAdmin]);
  await reconnect();
  writeFileSync(join(secrets, "admin.password"), "a new password for the admin");
  await ottlaJson([
    "user",
    "password",
    "admin",
    "--new-password-file",
    join(secrets, "admin.password"),
    ...asAdmin,
  ]);
  await init();
  expect(await problems()).toEqual([]);
  await work.finish();

  for (const id of ids) expect(readFileSync(cluster.folder.logPath(id), "utf8")).not.toContain("has no TLS");
  expect(read("ca.pem")).not.toContain(oldCa);
  await using stale = new Admin({ ...connection, ssl: { ca: oldCa } });
  await expect(stale.listTopics()).rejects.toMatchObject({ code: "TLS_FAILED" });
});
