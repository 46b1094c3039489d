// test: `ottla user`, `acl`, `quota` and `security check` against a secured cluster.
import { existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from "vitest";
import { Admin } from "../../client/index.ts";
import { Cluster } from "../../testing/index.ts";
import { onlyClusterName } from "../process/command.ts";
import { runMain } from "../support/commands/run-main.ts";
import { CommandsFixture } from "./commands-fixture.ts";

let fixture: CommandsFixture;

beforeAll(async () => {
  fixture = await CommandsFixture.start();
  await fixture.cluster.createTopic("orders", { partitions: 1 });
});
afterEach(async () => {
  vi.unstubAllEnvs();
  await using admin = fixture.cluster.admin();
  await admin.deleteAcls([{}]);
});
afterAll(() => fixture?.stop());

async function canLogIn(name: string, password: string): Promise<boolean> {
  await using admin = new Admin(fixture.connectionAs(name, password));
  return await admin.describeCluster().then(
    () => true,
    (error: { code?: string }) => (error.code === "AUTHENTICATION_FAILED" ? false : Promise.reject(error)),
  );
}

const failure = (code: number, text: string) => ({ code, err: expect.stringContaining(text) });

describe("ottla user", () => {
  it("prints settings with which the new user can do what its role allows", async () => {
    const { out, err } = await fixture.run("user add shop --role producer:orders");
    expect(err).toContain("+ User:shop allow write topic:orders");
    const file = fixture.write("shop.properties", out);
    expect(await fixture.out("topic list --names --command-config", file)).toBe("orders");
    expect(await fixture.run("user add eve --command-config", file)).toMatchObject(failure(1, "User:shop"));
    expect(await fixture.out("user list")).toMatch(/^shop +SCRAM-SHA-256 SCRAM-SHA-512$/m);
    expect(await fixture.run("user add shop")).toMatchObject(failure(1, "already exists"));
    await fixture.out("topic list --command-config", file);
  });

  it("saves a chosen password in a private file, whatever its characters, and never prints it", async () => {
    const password = ` "quoted\\" \${env:HOME} é=;#😀 `;
    const file = join(fixture.folder, "odd.properties");
    const source = fixture.write("password", `${password}\r\n`);
    const { code, out, err } = await fixture.run(
      "user add",
      "o,d=d é",
      "--new-password-file",
      source,
      "--save",
      file,
    );
    expect([code, out, err.includes("quoted"), statSync(file).mode & 0o777]).toEqual([0, "", false, 0o600]);
    expect(await canLogIn("o,d=d é", password)).toBe(true);
    await fixture.out("topic list --command-config", file);
    const shown = await fixture.run("user add other --new-password-file", source);
    expect(shown.out + shown.err).not.toContain("quoted");
  });

  it("changes nothing if the file cannot be saved, and leaves no file if the cluster refuses", async () => {
    const taken = fixture.write("taken.properties", "mine");
    expect(await fixture.run("user add late --role admin --save", taken)).toMatchObject(
      failure(2, "it exists"),
    );
    expect([readFileSync(taken, "utf8"), await fixture.out("acl list")]).toEqual(["mine", ""]);
    const viewer = join(fixture.folder, "viewer.properties");
    const file = join(fixture.folder, "late.properties");
    await fixture.out("user add viewer --role observer --save", viewer);
    expect(await fixture.run("user add late --save", file, "--command-config", viewer)).toMatchObject({
      code: 1,
    });
    expect([existsSync(file), (await fixture.out("user list")).includes("late")]).toEqual([false, false]);
  });

  it("replaces a password for the mechanisms that the user has", async () => {
    const { password } = JSON.parse(await fixture.out("user add ann --scram scram-sha-256 --json"));
    vi.stubEnv("NEXT", "second-password");
    const changed = JSON.parse(await fixture.out("user password ann --new-password-env NEXT --json"));
    expect(changed).toMatchObject({ mechanisms: ["SCRAM-SHA-256"], password: null });
    expect([await canLogIn("ann", password), await canLogIn("ann", "second-password")]).toEqual([
      false,
      true,
    ]);
    expect(await fixture.run("user password nobody")).toMatchObject(failure(1, "there is no user nobody"));
  });

  it("deletes a user with its ALLOWs, and keeps its DENYs", async () => {
    const { password } = JSON.parse(await fixture.out("user add bob --role consumer:orders --json"));
    await fixture.out("acl add bob read topic:salaries --deny");
    expect(await fixture.out("user delete User:bob")).toContain("kept User:bob deny read topic:salaries");
    expect(await fixture.out("acl list")).toBe("User:bob deny read topic:salaries");
    expect(await canLogIn("bob", password)).toBe(false);
    expect(await fixture.run("user delete bob")).toMatchObject(failure(1, "there is no user bob"));
    expect(await fixture.run("user delete admin")).toMatchObject(failure(2, "logs in as admin"));
  });
});

describe("ottla acl", () => {
  it("adds, lists and removes ACLs", async () => {
    await fixture.out("acl add bob read topic:ord* group:g");
    await fixture.out("acl add User:* describe topic:*");
    await fixture.out("acl add ann write topic:other --host ::1");
    expect(await fixture.out("acl add bob read group:g")).toBe("these ACLs already exist");
    const everyone = "User:* allow describe topic:*";
    expect(await fixture.out("acl list --resource topic:orders")).toBe(
      `${everyone}\nUser:bob allow read topic:ord*`,
    );
    expect(await fixture.out("acl list ann")).toBe(
      `${everyone}\nUser:ann allow write topic:other from 0:0:0:0:0:0:0:1`,
    );
    await fixture.out("acl remove ann write topic:other --host ::1");
    await fixture.out("acl remove bob --all");
    expect(await fixture.out("acl list")).toBe(everyone);
  });

  it("says when a change does not have the intended effect", async () => {
    await fixture.out("acl add bob read topic:orders topic:ord*");
    expect(await fixture.run("acl remove bob read topic:order")).toMatchObject(
      failure(1, "no such ACL, only these"),
    );
    const removed = await fixture.run("acl remove bob read,write topic:orders");
    expect(removed).toMatchObject(failure(0, '"User:bob allow read topic:ord*" still covers'));
    expect(removed.err).toContain('"User:bob allow write topic:orders" did not exist');
    await fixture.out("acl add bob read topic:ord");
    expect(await fixture.run("acl remove bob read topic:ord*")).toMatchObject({
      code: 0,
      err: expect.stringMatching(onlyClusterName),
    });
    await fixture.out("acl add User:* all topic:orders --deny");
    expect(await fixture.run("acl add ann --role producer:orders")).toMatchObject(failure(0, "overrides"));
    await fixture.cluster.createTopic("app-input", { partitions: 1 });
    expect(await fixture.run("acl add ann --role streams-app:app")).toMatchObject(
      failure(0, "also app-input"),
    );
    await fixture.out("topic delete app-input");
  });

  it("says when a revocation leaves an access open, or opens one", async () => {
    await fixture.out("acl add bob read topic:orders");
    await fixture.out("acl add bob read topic:orders --host 10.0.0.7");
    expect(await fixture.run("acl remove bob read topic:orders")).toMatchObject(
      failure(0, '"User:bob allow read topic:orders from 10.0.0.7" still'),
    );
    await fixture.out("acl add User:* read topic:*");
    await fixture.out("acl add bob read topic:salaries --deny");
    expect(await fixture.run("acl remove bob --all")).toMatchObject(
      failure(0, 'without "User:bob deny read topic:salaries", "User:* allow read topic:*" applies'),
    );
  });

  it("warns when a name with a colon is taken for another type of principal", async () => {
    expect(await fixture.run("acl add svc:billing read topic:orders --deny")).toMatchObject(
      failure(0, "write User:svc:billing"),
    );
  });

  it("keeps the last administrator unless it is forced", async () => {
    await fixture.addUser("boss", "admin");
    const other = fixture.write("other.txt", "ann allow read topic:a");
    const before = await fixture.out("acl list");
    for (const line of [
      "acl remove boss --role admin",
      "acl add User:* alter cluster --deny",
      "user delete boss",
      `acl apply --delete ${other}`,
    ]) {
      expect(await fixture.run(line)).toMatchObject(failure(1, "only super users"));
    }
    expect(await fixture.out("acl list")).toBe(before);
    await fixture.out("acl remove boss --role admin --force");
  });

  it("plans and applies files, and removes ACLs only with --delete", async () => {
    await fixture.out("acl add old read topic:a");
    await fixture.out("acl add shop read topic:b");
    const file = fixture.write("acls.txt", Buffer.from("\ufeffshop role producer:orders\r\n", "utf16le"));
    const plan = await fixture.run("acl plan --check", file);
    expect([plan.code, ...plan.out.trimEnd().split("\n")]).toEqual([
      1,
      "+ User:shop allow write topic:orders",
      "- User:old allow read topic:a",
      "- User:shop allow read topic:b",
    ]);
    expect(await fixture.run("acl apply", file)).toMatchObject(failure(0, "kept 2 ACLs"));
    expect(await fixture.out("acl apply --delete --principal shop", file)).toBe(
      "- User:shop allow read topic:b",
    );
    expect(await fixture.out("acl apply --delete", file)).toBe("- User:old allow read topic:a");
    const listed = fixture.write("listed.txt", await fixture.out("acl list"));
    expect(await fixture.out("acl plan --check", listed)).toBe("the ACLs are up to date");
    const empty = fixture.write("empty.txt", "# nothing\n");
    expect(await fixture.run("acl apply --delete", empty)).toMatchObject(
      failure(2, "would remove every ACL"),
    );
    const bad = fixture.write("bad.txt", "ann allow read topic:a\nann allow raed topic:b");
    expect(await fixture.run("acl apply", bad)).toMatchObject(failure(2, "bad.txt, line 2:"));
  });

  it("explains a decision, and suggests commands that allow the access", async () => {
    await fixture.out("acl add bob read topic:orders");
    expect(await fixture.out("acl why bob describe topic:orders")).toContain(
      "  User:bob allow read topic:orders",
    );
    expect(await fixture.out("acl why admin alter cluster")).toContain("it is in super.users");
    expect((await fixture.run("acl why bob write topic:orders")).out).toContain(
      "other operation: User:bob allow read",
    );
    await fixture.out("acl add bob read topic:orders --deny --host 10.0.0.7");
    expect(await fixture.out("acl why bob read topic:orders")).toContain("note: it is denied from 10.0.0.7");
    await fixture.out("acl add User:* write topic:ord* --deny");
    await fixture.out("acl add bob all topic:orders --deny");
    const denied = await fixture.run("acl why bob write topic:orders --json");
    const { reason, remedy } = JSON.parse(denied.out) as { reason: string; remedy: string[] };
    expect([denied.code, reason, remedy.length]).toEqual([1, "denyAcl", 3]);
    const given = await fixture.run("acl why eve write topic:a --bootstrap", fixture.cluster.bootstrap);
    expect(given.out).toContain(`--bootstrap ${fixture.cluster.bootstrap}`);
    for (const command of remedy)
      await fixture.out(command.replace(/^(npx )?ottla /, "").replaceAll("'", ""));
    await fixture.out("acl why bob write topic:orders");
  });

  it("does not add a learned prefix that covers other topics", async () => {
    await fixture.cluster.createTopic("pay-salaries", { partitions: 1 });
    const event = { kind: "wouldDeny", principal: "User:eve", host: "10.0.0.7", operation: "READ" };
    const events = [
      { ...event, resourceType: "GROUP", resourceName: "pay" },
      { ...event, resourceType: "TOPIC", resourceName: "pay-x-changelog" },
    ];
    const log = fixture.write("eve.log", events.map((one) => JSON.stringify(one)).join("\n"));
    expect(await fixture.run("acl learn eve --execute --log", log)).toMatchObject(failure(1, "pay-salaries"));
    expect(await fixture.out("acl list")).toBe("");
    expect(await fixture.run("acl learn eve --log", log)).toMatchObject(failure(0, "every topic in pay-*"));
    await fixture.out("acl learn eve --exact --execute --log", log);
    expect(await fixture.out("acl list")).not.toContain("*");
    await fixture.out("topic delete pay-salaries");
  });

  it("does not add a learned prefix that covers another principal's transactional id", async () => {
    await fixture.out("acl add ann write transactional-id:txn-billing");
    const event = { kind: "wouldDeny", principal: "User:eve", host: "10.0.0.7", operation: "WRITE" };
    const line = JSON.stringify({ ...event, resourceType: "TRANSACTIONAL_ID", resourceName: "txn-1" });
    expect(await fixture.run("acl learn eve --execute --log", fixture.write("txn.log", line))).toMatchObject(
      failure(1, "User:ann allow write transactional-id:txn-billing"),
    );
  });

  it("learns from enforced denials only on request", async () => {
    await using admin = new Admin(await fixture.addUser("curious"));
    await expect(admin.describeTopics(["orders"])).rejects.toThrow("orders");
    const learn = (flags: string) => fixture.run(`acl learn ${flags} --log`, fixture.auditLog);
    expect(await learn("curious")).toMatchObject(failure(1, "--include-denied"));
    expect(await learn("curios")).toMatchObject(failure(1, "User:curious"));
    expect((await learn("curious --include-denied")).out).toBe("User:curious allow describe topic:orders\n");
  });
});

it("ottla quota sets, lists and deletes quotas", async () => {
  await fixture.out("quota set default-user producer_byte_rate=10M");
  await fixture.out("quota set user:bob client:a=b consumer-byte-rate=2M request_percentage=12.5");
  await fixture.out("quota set user:bob controller_mutation_rate=5");
  await fixture.out("quota set ip:10.0.0.7 connection_creation_rate=3 --validate-only");
  expect((await fixture.out("quota list")).split("\n").map((line) => line.split(/ {2,}/))).toEqual([
    ["for", "quota", "limit", "unit"],
    ["default-user", "producer_byte_rate", "10000000", "bytes/s"],
    ["user:bob", "controller_mutation_rate", "5", "partitions/s"],
    ["user:bob client:a=b", "consumer_byte_rate", "2000000", "bytes/s"],
    ["user:bob client:a=b", "request_percentage", "12.5", "% of a thread"],
  ]);
  await fixture.out("quota delete user:bob");
  await fixture.out("quota delete user:bob client:a=b request_percentage");
  expect(JSON.parse(await fixture.out("quota list user:bob --json"))).toEqual([
    { entity: { user: "bob", clientId: "a=b" }, limits: { consumer_byte_rate: 2_000_000 } },
  ]);
  expect(await fixture.run("quota delete user:bob")).toMatchObject(failure(1, "user:bob has no quota"));
});

it("quotas take a principal, and a user that does not exist gets a note", async () => {
  await fixture.addUser("known");
  expect(await fixture.run("quota set user:User:known producer_byte_rate=1M")).toMatchObject({
    code: 0,
    err: expect.stringMatching(onlyClusterName),
  });
  await fixture.out("quota delete user:known");
  for (const line of [
    "quota set user:knwon producer_byte_rate=1M --validate-only",
    "acl add knwon read topic:a",
  ])
    expect(await fixture.run(line)).toMatchObject(failure(0, 'there is no user "knwon"'));
});

it("the Connect workers of two teams cannot touch each other's groups and topics", async () => {
  const of = (team: string): string =>
    `connect-worker:${team},sinks=${team}-*,configs=${team}.c,offsets=${team}.o,status=${team}.s`;
  await using red = new Admin(await fixture.addUser("red", of("red")));
  expect((await fixture.run("user add blue --role", of("blue"))).err).not.toContain("warning");
  await expect(red.deleteGroups(["connect-blue-sink"])).rejects.toThrow(/User:red/);
  await expect(red.describeTopics(["blue.c"])).rejects.toThrow(/User:red/);
  for (const line of ["user add green", "acl add green"]) {
    const end = await fixture.run(`${line} --role connect-worker:green`);
    expect(end).toMatchObject(failure(0, "User:blue allow read,delete group:connect-blue-*"));
  }
});

describe("ottla security check", () => {
  // The nodes of this cluster share a process and use no TLS. dev.process.test.ts checks one that passes.
  it("finds an open peer port, an expiring certificate and a useless ACL", async () => {
    expect(await fixture.run("security check")).toMatchObject({
      out: "checked: brokers 1, certificates 1, ACLs 0\n",
      err: expect.stringMatching(/^ottla: broker 1: nodes talk to each other without TLS.*\n$/),
    });
    await using admin = fixture.cluster.admin();
    const rule = { principal: "User:bob", host: "*", operation: "READ", permission: "DENY" } as const;
    await admin.createAcls([
      { ...rule, resourceType: "TOPIC", resourceName: "ord*", patternType: "LITERAL" },
    ]);
    const { code, out } = await fixture.run("security check --expiry-days 100000 --json");
    expect([code, ...JSON.parse(out).problems]).toEqual([
      1,
      expect.stringContaining("peer port"),
      expect.stringMatching(/"CN=ottla-node" in ssl.keystore.* expires on/),
      expect.stringMatching(/"CN=Ottla test CA" in ssl.truststore.* expires on/),
      expect.stringContaining("can never match"),
    ]);
    await fixture.out("acl remove bob read topic=ord* --deny");
  });

  it("does not pass a cluster that it may not look at", async () => {
    const file = join(fixture.folder, "blind.properties");
    await fixture.out("user add blind --save", file);
    const end = await fixture.run("security check --command-config", file);
    expect(end).toMatchObject(failure(1, "broker 1 could not be checked"));
  });
});

it("the commands say that a cluster has no authorizer", async () => {
  await using open = await Cluster.start({ brokers: 1 });
  const run = (line: string) => runMain([...line.split(" "), "--bootstrap", open.bootstrap]);
  for (const line of ["acl list", "user add bob --role observer", "security check"]) {
    expect(await run(line)).toMatchObject(failure(1, "authorizer.class.name"));
  }
  expect(await run("user add bob")).toMatchObject(failure(0, "every user may do everything"));
  expect(await run("user delete bob")).toMatchObject({ code: 0 });
});
