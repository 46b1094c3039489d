// test: logins on a broker process, with settings written as for Kafka.
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import { createAuthority, issueCertificate } from "../../base/real/tls/authority.ts";
import { Admin } from "../../client/index.ts";
import { portsOf } from "../../tools/cli/launch/ports.ts";
import { runCluster, temporaryFolder } from "../process/running-cluster.ts";
import { plainModule } from "./login-fixture.ts";

describe("a broker process with a SASL_SSL listener", () => {
  it("admits its users, refuses others at once, and shows no password", { timeout: 120_000 }, async () => {
    using folder = temporaryFolder("ottla-logins-");
    const save = (name: string, text: string): string => {
      writeFileSync(join(folder.path, name), text);
      return join(folder.path, name);
    };
    const authority = await createAuthority({ commonName: "ca" });
    const { key, certificate } = await issueCertificate(authority, { commonName: "b", hosts: ["127.0.0.1"] });
    const firstPort = await freeFirstPort("127.0.0.1", 2);
    const bootstrap = `127.0.0.1:${portsOf(firstPort, 2).kafka}`;
    const secrets = save("secrets.properties", "bob=bob-secret\n");
    const jaas = `${plainModule} required user_bob="\${file:${secrets}:bob}";`;
    await using running = await runCluster({
      brokers: 1,
      firstPort,
      settings: {
        listeners: `PLAINTEXT://127.0.0.1:${firstPort},CLIENTS://${bootstrap}`,
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CLIENTS:SASL_SSL",
        "ssl.keystore.location": save("broker.pem", `${key}\n${certificate}`),
        "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512",
        "listener.name.clients.plain.sasl.jaas.config": jaas,
      },
    });
    const { admin, cluster } = running;
    await admin.alterUsers([{ name: "alice", password: "alice-secret" }]);
    const ssl = { ca: authority.certificate };
    const listAs = async (mechanism: "plain" | "scram-sha-512", username: string, password: string) => {
      await using client = new Admin({ bootstrap, ssl, sasl: { mechanism, username, password } });
      return await client.listTopics();
    };

    expect(await listAs("scram-sha-512", "alice", "alice-secret")).toEqual([]);
    expect(await listAs("plain", "alice", "alice-secret")).toEqual([]);
    expect(await listAs("plain", "bob", "bob-secret")).toEqual([]);
    const refused = { code: "AUTHENTICATION_FAILED", message: expect.stringContaining("password is wrong") };
    await expect(listAs("scram-sha-512", "alice", "wrong-secret")).rejects.toMatchObject(refused);
    await expect(listAs("plain", "nobody", "wrong-secret")).rejects.toMatchObject(refused);

    await using alice = new Admin({
      bootstrap,
      ssl,
      sasl: { mechanism: "scram-sha-512", username: "alice", password: "alice-secret" },
    });
    await alice.listTopics();
    await admin.alterUsers([{ name: "alice", delete: true }]);
    await expect(alice.listTopics()).rejects.toMatchObject(refused);

    const configs = JSON.stringify(await admin.describeConfigs([{ type: "broker", id: 1 }]));
    expect(configs).toContain("listener.name.clients.plain.sasl.jaas.config");
    const metrics = await (await fetch(`http://${cluster.broker(1).http}/metrics`)).text();
    expect(metrics).toMatch(/^ottla_logins_failed_total\{.*mechanism="PLAIN".*\} \d/m);
    const log = readFileSync(cluster.folder.logPath(1), "utf8");
    expect(log).toContain("User:alice was deleted");
    expect(configs + metrics + log).not.toContain("-secret");
  });

  it("does not start with a malformed JAAS line", { timeout: 60_000 }, () => {
    using folder = temporaryFolder("ottla-logins-");
    const file = join(folder.path, "server.properties");
    const lines = [
      "node.id=1",
      `log.dirs=${folder.path}/data`,
      "listeners=SASL_PLAINTEXT://127.0.0.1:0",
      "sasl.enabled.mechanisms=PLAIN",
      `listener.name.sasl_plaintext.plain.sasl.jaas.config=${plainModule} required user_bob="bob-secret"`,
    ];
    writeFileSync(file, lines.join("\n"));
    const ottla = fileURLToPath(new URL("../../bin/ottla.mjs", import.meta.url));
    const options = { encoding: "utf8", timeout: 50_000 } as const;
    const { status, stderr } = spawnSync(process.execPath, [ottla, "start", "--config", file], options);
    expect(stderr).toMatch(/plain\.sasl\.jaas\.config: invalid JAAS text at column \d+: expected ";"/);
    expect(stderr).not.toContain("bob-secret");
    expect(status).toBe(2);
  });
});
