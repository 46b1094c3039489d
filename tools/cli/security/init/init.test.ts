// test: the files of `ottla security init`, what a second run keeps, and what it refuses.
import { X509Certificate } from "node:crypto";
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { parseProperties } from "../../../../base/formats/properties.ts";
import { createAuthority } from "../../../../base/real/tls/authority.ts";
import { connectionFromProperties } from "../../../../client/core.ts";
import { temporaryFolder } from "../../../../test/support/folders.ts";
import { commandTree } from "../../main.ts";
import { initSecurity } from "./init.ts";
import type { CaStep, Target } from "./targets.ts";

let scratch: string;
let folder: string;
beforeEach(() => {
  scratch = temporaryFolder();
  folder = join(scratch, "Max Brod's secrets ü");
});

const init = (given: Partial<Target> = {}, caStep?: CaStep) =>
  initSecurity(folder, given, { days: 365, caStep });
const read = (name: string): string => readFileSync(join(folder, name), "utf8");
const modeOf = (name: string): number => statSync(join(folder, name)).mode & 0o777;
const nodeCertificate = (): X509Certificate => new X509Certificate(read("node/node.pem"));
const trusted = (): X509Certificate[] =>
  read("node/ca.pem")
    .match(/-----BEGIN[^-]+-----[^-]+-----END[^-]+-----/g)!
    .map((pem) => new X509Certificate(pem));
const signers = (): boolean[] => trusted().map(({ publicKey }) => nodeCertificate().verify(publicKey));

describe("security init", () => {
  it("keeps secrets from other users, and the CA's key from the nodes", async () => {
    const result = await init({ for: "machines", hosts: ["a.example.org", "::1"] });
    const names = readdirSync(folder, { recursive: true, encoding: "utf8" });
    const shared = names.filter((name) => (modeOf(name) & 0o077) !== 0);
    expect([modeOf("."), shared]).toEqual([0o700, ["ca.pem"]]);
    const caKey = read("ca.key").split("\n")[2]!;
    for (const name of readdirSync(join(folder, "node"))) expect(read(`node/${name}`)).not.toContain(caKey);
    expect(JSON.stringify(result)).not.toContain(read("admin.password").trim());
    expect(JSON.parse(read("client.json")).bootstrap).toBe("a.example.org:9092,[::1]:9092");
  });

  it("lets a container's user read the mounted folder, inside a private one", async () => {
    await init();
    expect([".", "node", "node/node.pem", "ca.key"].map(modeOf)).toEqual([0o700, 0o755, 0o644, 0o600]);
  });

  it("writes the same login for every client, whatever the password and the path contain", async () => {
    await init();
    const password = ' a "quoted" \\ pässword;';
    writeFileSync(join(folder, "admin.password"), `${password}\n`);
    await init();
    const properties = parseProperties(read("client.properties")).map(
      (one) => [one.name, one.value] as const,
    );
    expect(connectionFromProperties(new Map(properties)).sasl).toMatchObject({ username: "admin", password });
    expect(new Map(properties).get("ssl.truststore.location")).toBe(join(folder, "ca.pem"));
    expect(JSON.parse(read("client.json")).sasl.password).toBe(password);
  });

  it("renews only the certificate, and never drops one of its hosts", async () => {
    await init({ hosts: ["a.example.org"] });
    writeFileSync(join(folder, "node/server.properties"), "edited=true\n");
    const kept = ["ca.key", "ca.pem", "admin.password", "metrics.token", "node/server.properties"];
    const before = kept.map(read);
    const { serialNumber } = nodeCertificate();
    expect(await init({ hosts: ["10.0.0.7"] })).toMatchObject({ isRenewal: true });
    expect(kept.map(read)).toEqual(before);
    expect(nodeCertificate().serialNumber).not.toBe(serialNumber);
    expect(nodeCertificate().subjectAltName).toMatch(/ottla-3.*a\.example\.org.*10\.0\.0\.7/);
  });

  it("continues after an interrupted run", async () => {
    await init();
    for (const name of ["ca.pem", "admin.password", "node"]) rmSync(join(folder, name), { recursive: true });
    writeFileSync(join(folder, "ca.pem.new"), "-----BEGIN");
    await init();
    expect(signers()).toEqual([true]);
  });

  it("replaces the CA in three steps, which can be repeated but not skipped", async () => {
    await expect(init({}, "trust")).rejects.toThrow("has no CA");
    await init();
    await expect(init({}, "sign")).rejects.toThrow("run --replace-ca trust first");
    const expected = { trust: [true, false], sign: [false, true], finish: [true] };
    for (const step of ["trust", "trust", "sign", "sign", "finish", "finish"] as const) {
      await init({}, step);
      expect(signers(), step).toEqual(expected[step]);
      if (step === "trust") await expect(init({}, "finish")).rejects.toThrow("run --replace-ca sign first");
    }
  });

  it("does not claim to have dropped a CA that was never replaced", async () => {
    await init();
    expect((await init({}, "finish")).next.at(-1)).toContain("start with --replace-ca trust");
  });

  it("says when a renewal cannot outlast the CA", async () => {
    expect((await init()).next.join()).not.toContain("--replace-ca");
    const ending = await createAuthority({ commonName: "ending", days: 20 });
    writeFileSync(join(folder, "ca.key"), ending.key + ending.certificate);
    writeFileSync(join(folder, "ca.pem"), ending.certificate);
    expect((await init()).next.at(-1)).toMatch(/ca\.key expires on \d{4}-.*--replace-ca trust/);
  });

  it("does not renew with a CA that is missing, damaged, untrusted or expired", async () => {
    await init();
    const certificate = read("node/node.pem");
    const expired = await createAuthority({ commonName: "old", days: -1 });
    rmSync(join(folder, "ca.key"));
    await expect(init()).rejects.toThrow("ca.key is missing");
    writeFileSync(join(folder, "ca.key"), expired.key + read("ca.pem"));
    await expect(init()).rejects.toThrow("ca.key is damaged");
    writeFileSync(join(folder, "ca.key"), expired.key + expired.certificate);
    await expect(init()).rejects.toThrow("ca.pem lacks the certificate");
    writeFileSync(join(folder, "ca.pem"), expired.certificate);
    await expect(init()).rejects.toThrow("has expired");
    expect(read("node/node.pem")).toBe(certificate);
    for (const step of ["trust", "sign", "finish"] as const) await init({}, step);
    expect(signers()).toEqual([true]);
  });

  it("leaves alone a folder that is not its own, or that is for another cluster", async () => {
    writeFileSync(join(scratch, "notes.txt"), "");
    await expect(initSecurity(scratch, {}, { days: 1 })).rejects.toThrow("did not write");
    expect(readdirSync(scratch)).toEqual(["notes.txt"]);
    await init({ for: "helm", release: "events" });
    await expect(init({ for: "compose" })).rejects.toThrow("set up with --for helm");
    await expect(init({ namespace: "other" })).rejects.toThrow("set up with --namespace default");
  });

  it.each([
    ["--for helm", "requires --release"],
    ["--for machines", "requires --host"],
    ["--for machines --host *.example.org", "name a broker with --bootstrap"],
    ["--release events", "--release requires --for helm"],
    ["--host a.example.org:9092", "without a port"],
    ["--for helm --release Events", "lower-case"],
    ["--bootstrap nowhere", "HOST:PORT"],
  ])("refuses %s before it writes anything", async (args, message) => {
    const program = await commandTree(["security"]);
    const command = program.commands[0]!.commands.find((one) => one.name() === "init")!;
    command.configureOutput({ writeErr: () => {} });
    const parsed = program.parseAsync(["security", "init", folder, ...args.split(" ")], { from: "user" });
    await expect(parsed).rejects.toThrow(message);
    expect(existsSync(folder)).toBe(false);
  });
});
