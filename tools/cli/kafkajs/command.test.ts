// test: which package `ottla kafkajs pack` chooses, and the file that it writes. test/package installs it.
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { beforeEach, expect, it } from "vitest";
import { temporaryFolder } from "../../../test/process/running-cluster.ts";
import { runMain } from "../../../test/support/commands/run-main.ts";

beforeEach(() => {
  const before = process.cwd();
  const folder = temporaryFolder("ottla-stand-in-");
  process.chdir(folder.path);
  return () => {
    process.chdir(before);
    folder[Symbol.dispose]();
  };
});

function pack(manifest: object | string | null, ...flags: string[]) {
  if (manifest !== null)
    writeFileSync("package.json", typeof manifest === "string" ? manifest : JSON.stringify(manifest));
  return runMain(["kafkajs", "pack", ...flags]);
}

const ottla = { ottla: "1" };
const client = { "ottla-client": "1" };

it.each([
  [{ dependencies: ottla }, [], "ottla", false],
  [{ dependencies: client, devDependencies: ottla }, [], "ottla-client", false],
  [{ devDependencies: ottla }, [], "ottla", true],
  [{ dependencies: { ...ottla, ...client } }, ["--for", "ottla-client"], "ottla-client", false],
  [{ dependencies: ottla }, ["--for", "ottla-client"], "ottla-client", true],
])("with %j and %j, it loads %s", async (manifest, flags, provider, warns) => {
  const { code, out, err } = await pack(manifest, "--json", ...flags);
  const file = `kafkajs-on-${provider}.tgz`;
  expect({ code, ...JSON.parse(out) }).toMatchObject({ code: 0, file, package: provider });
  expect(err.includes("not among the dependencies")).toBe(warns);
  const written = execFileSync("tar", ["-xzOf", file, "package/package.json"], { encoding: "utf8" });
  expect(JSON.parse(written)).toMatchObject({
    name: "kafkajs",
    version: "2.2.4",
    peerDependencies: { [provider]: "*" },
  });
  expect(readFileSync("package.json", "utf8")).toBe(JSON.stringify(manifest));
});

it.each([
  [null, [], "run this in your project's folder"],
  ["{", [], "cannot read package.json"],
  ["null", [], "neither ottla nor ottla-client"],
  [{ dependencies: { ...ottla, ...client } }, [], "choose one with --for"],
  [{ dependencies: ottla }, ["--out", "vendor"], "should end with .tgz"],
])("refuses %j with %j, and writes nothing", async (manifest, flags, message) => {
  expect(await pack(manifest, ...flags)).toMatchObject({ code: 2, err: expect.stringContaining(message) });
  expect(readdirSync(".").filter((name) => name !== "package.json")).toEqual([]);
});

it("writes the bytes that users' lock files record, and overwrites nothing else", async () => {
  const file = "third party/kafkajs.tgz";
  const hash = (): string => createHash("sha1").update(readFileSync(file)).digest("hex");
  const first = await pack({ dependencies: ottla }, "--out", file);
  expect(first.out).toContain("pnpm add 'kafkajs@file:./third party/kafkajs.tgz'");
  expect(await pack(null, "--out", file)).toEqual(first);
  expect(await pack(null, "--out", file, "--for", "ottla-client")).toMatchObject({ code: 2, out: "" });
  expect(hash()).toBe("f4fd08c519c8bdeff6c0cd1e6f9a9d3948115017");
});
