// test: `ottla user`, `acl`, `quota` and `security check` against Apache Kafka, whose brokers apply a change
// only after they have confirmed it.
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { installed } from "../conformance/clients/installed.ts";
import { skipWhen } from "../parts/missing.ts";
import { runMain } from "../support/commands/run-main.ts";
import { PemFiles } from "./pem-files.ts";
import { type SecuredKafka, startSecuredKafka } from "./secured-kafka.ts";

const java = installed("java");
let files: PemFiles;
let kafka: SecuredKafka;
let admin: string[];

const run = (line: string, flags = admin) => runMain([...line.split(" "), ...flags]);

async function out(line: string, flags = admin): Promise<string> {
  const end = await run(line, flags);
  expect(end.code, end.err).toBe(0);
  return end.out.trimEnd();
}

describe("the security commands on Apache Kafka", { ...skipWhen(java.missing), timeout: 120_000 }, () => {
  beforeAll(async () => {
    files = await PemFiles.create();
    kafka = await startSecuredKafka(java.path!, files);
    const open = ["--bootstrap", kafka.address.open, "--wait", "120"];
    await out("acl add alice --role admin", open);
    const login = ["--user", "alice", "--password-file", files.write("alice", "alice-secret")];
    admin = [
      "--bootstrap",
      kafka.address.secure,
      "--tls-ca",
      files.caFile,
      "--sasl-mechanism",
      "plain",
      ...login,
    ];
    await vi.waitFor(() => out("acl list"), { timeout: 20_000 });
    await out("topic create orders");
    await out("topic create salaries");
  }, 180_000);

  afterAll(async () => {
    await kafka?.stop();
    files?.[Symbol.dispose]();
  });

  it("add a user whose settings work for Ottla's commands and for Java, and delete it", async () => {
    const file = join(files.folder, "shop.properties");
    const password = files.write("password", 'pä "ss\\ word;');
    await out("user add shop --role producer:orders", [
      ...admin,
      "--new-password-file",
      password,
      "--save",
      file,
    ]);
    await expect
      .poll(async () => (await run("topic list --names", ["--command-config", file])).out)
      .toBe("orders\n");
    const tool = [
      "org.apache.kafka.tools.TopicCommand",
      "--list",
      "--bootstrap-server",
      kafka.address.secure,
    ];
    const vm = ["-XX:TieredStopAtLevel=1", "-cp", java.path!];
    const listed = await promisify(execFile)("java", [...vm, ...tool, "--command-config", file]);
    expect(listed.stdout).toBe("orders\n");
    expect(await out("user list")).toMatch(/^shop +SCRAM-SHA-256 SCRAM-SHA-512$/m);
    await out("user password shop");
    await expect.poll(async () => (await run("topic list", ["--command-config", file])).code).toBe(1);
    await out("user delete shop");
    await expect.poll(async () => (await out("user list")) + (await out("acl list shop"))).toBe("");
  });

  it("apply and explain ACLs", async () => {
    const file = files.write("acls.txt", "bob role consumer:ord*\nbob deny read topic:orders from ::1");
    await out("acl apply --principal bob --delete", [...admin, file]);
    await expect
      .poll(() => out("acl plan --principal bob", [...admin, file]))
      .toBe("the ACLs are up to date");
    expect(await out("acl list bob --resource topic:orders")).toContain("User:bob allow read topic:ord*");
    expect(await out("acl why bob read topic:orders")).toContain("it is denied from 0:0:0:0:0:0:0:1");
    expect((await run("acl why bob write topic:orders")).out).toContain("is hidden");
    await out("acl remove bob --all");
    await expect.poll(() => out("acl list bob")).toBe("");
  });

  it("set and delete quotas", async () => {
    await out("quota set default-user client:a producer_byte_rate=10M");
    await expect
      .poll(() => out("quota list"))
      .toMatch(/^default-user client:a +producer_byte_rate +10000000/m);
    await out("quota delete default-user client:a");
    await expect.poll(() => out("quota list")).toBe("");
  });

  it("check its listeners and certificates", async () => {
    const { checked, notes } = JSON.parse((await run("security check --expiry-days 0 --json")).out);
    expect(checked).toMatchObject({ brokers: 1, certificates: 2 });
    expect(notes).toEqual([
      expect.stringContaining("listener OPEN (on loopback) has neither TLS nor logins"),
      expect.stringContaining("listener RENEWING (on loopback) sends logins and records unencrypted"),
      expect.stringContaining("without TLS"),
      expect.stringContaining("super.users is hidden"),
    ]);
  });
});
