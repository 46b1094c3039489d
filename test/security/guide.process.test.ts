// test: the commands of the security guide, and its way back in after the admin's password is lost.
import { mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { freePort } from "../../base/real/free-ports.ts";
import { DevCluster, type DevClusterOptions } from "../../cli/launch/dev-cluster.ts";
import { freeFirstPort } from "../../cli/launch/ports.ts";
import { Admin } from "../../client/index.ts";
import { runToEnd } from "../deploy/chart.ts";
import { blocksOf, readPages } from "../manual/pages.ts";
import { ottla } from "../process/command.ts";
import { temporaryFolder } from "../process/running-cluster.ts";

const launcher = fileURLToPath(new URL("../../bin/ottla.mjs", import.meta.url));

async function secureBroker(path: string, settingsOf: DevClusterOptions["settingsOf"] = () => ({})) {
  const firstPort = await freeFirstPort("127.0.0.1", 1);
  const settings = { "offsets.topic.num.partitions": "1" };
  const cluster = await DevCluster.start({ path, brokers: 1, firstPort, settings, settingsOf, secure: true });
  return { cluster, [Symbol.asyncDispose]: () => cluster.stop() };
}

describe("the security guide", { timeout: 300_000 }, () => {
  it("has commands that succeed, apart from those marked as denied", async () => {
    using scratch = temporaryFolder("ottla-guide-");
    await using running = await secureBroker(join(scratch.path, "cluster"));
    await running.cluster.ready({ timeoutMs: 60_000 });
    const bin = join(scratch.path, "bin");
    mkdirSync(bin);
    symlinkSync(launcher, join(bin, "ottla"));
    const [exported, ...lines] = blocksOf(readPages("docs/operate/security/index.md")[0]!)
      .filter(({ language, mode }) => language === "sh" && mode === null)
      .flatMap(({ text }) => text.trim().split("\n"))
      .map((line) => line.replace("/tmp/ottla-secure", running.cluster.folder.path).replace("npx ", ""));
    const outputs: string[] = [];
    for (const line of lines) {
      const script = `cd "$HOME"; ${exported}; ${line}`;
      const env = { HOME: scratch.path, PATH: `${bin}:${process.env.PATH}` };
      const { status, stdout, stderr } = await runToEnd("bash", ["-c", script], env);
      expect(status, `${line}: ${stderr}`).toBe(line.endsWith("# denied") ? 1 : 0);
      outputs.push(stdout + stderr);
    }
    expect(outputs.slice(-4)).toEqual([
      expect.stringMatching(/User:shop.*READ.*orders/),
      expect.stringContaining("acl add User:shop read topic:orders"),
      expect.any(String),
      expect.stringContaining("suit"),
    ]);
  });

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
