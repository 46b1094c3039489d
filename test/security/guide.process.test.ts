// test: the way back in after the admin's password is lost, as docs/operate/security/deploy.md shows it.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { freeFirstPort, freePort } from "../../base/real/free-ports.ts";
import { Admin } from "../../client/index.ts";
import { DevCluster, type DevClusterOptions } from "../../tools/cli/launch/dev-cluster.ts";
import { ottla } from "../process/command.ts";
import { temporaryFolder } from "../process/running-cluster.ts";

async function secureBroker(path: string, settingsOf: Required<DevClusterOptions>["settingsOf"]) {
  const firstPort = await freeFirstPort("127.0.0.1", 1);
  const settings = { "offsets.topic.num.partitions": "1" };
  const cluster = await DevCluster.start({ path, brokers: 1, firstPort, settings, settingsOf, secure: true });
  return { cluster, [Symbol.asyncDispose]: () => cluster.stop() };
}

describe("the security guide", { timeout: 300_000 }, () => {
  it("sets a new password for the admin with the nodes' certificate", async () => {
    using scratch = temporaryFolder("ottla-guide-");
    const rescue = `127.0.0.1:${await freePort()}`;
    await using running = await secureBroker(scratch.path, ({ kafka }) => ({
      listeners: `SASL_SSL://${kafka},SSL://${rescue}`,
      "ssl.client.auth": "required",
      "super.users": "User:admin;User:CN=ottla-node",
    }));
    await running.cluster.ready({ timeoutMs: 60_000 });
    const at = (name: string): string => join(scratch.path, "security", name);
    const tls = ["--tls-ca", at("ca.pem"), "--tls-cert", at("node.pem"), "--tls-key", at("node.pem")];
    const changed = await ottla(["user", "password", "admin", "--bootstrap", rescue, ...tls]);
    expect(changed, changed.err).toMatchObject({ code: 0 });

    const old = JSON.parse(readFileSync(at("client.json"), "utf8"));
    const password = /password="([^"]+)"/.exec(changed.out)![1];
    await using admin = new Admin({ ...old, sasl: { ...old.sasl, password } });
    expect(await admin.describeUsers()).toMatchObject([{ name: "admin" }]);
    await using stale = new Admin(old);
    await expect(stale.listTopics()).rejects.toMatchObject({ code: "AUTHENTICATION_FAILED" });
  });
});
