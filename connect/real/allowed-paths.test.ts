// test: neither paths nor config providers lead out of the allowed folders and names.
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { suiteFolder } from "../../test/support/folders.ts";
import { resolveVariables } from "../config/variables.ts";
import type { Config } from "../options.ts";
import { isWithin } from "./allowed-paths.ts";
import { configProviders, resolveWorkerConfig } from "./config-providers.ts";

const root = suiteFolder();
for (const folder of ["in/a/b", "in-not", "out/sub"]) mkdirSync(join(root, folder), { recursive: true });
for (const file of ["in/file", "out/file"]) writeFileSync(join(root, file), `key=${file}`);
const links = {
  alias: "in",
  "in/inner": "file",
  "in/deep": "a/b",
  "in/escape": "../out/file",
  "in/folder": "../out/sub",
  "in/dangling": "../out/new",
  "in/indirect": "folder/../new",
  "in/loop": "loop",
};
for (const [path, target] of Object.entries(links)) symlinkSync(target, join(root, path));

describe("isWithin", () => {
  const check = (path: string): boolean => isWithin(`${root}/${path}`, [`${root}/alias/`]);

  it.each(["in", "in/file", "in/inner", "in/new/new", "alias/file", "out/../in/file"])("allows %s", (path) =>
    expect(check(path)).toBe(true),
  );

  it.each([
    "in-not/file",
    "in/../out/file",
    "in/escape",
    "in/folder/new",
    "in/folder/../file",
    "in/deep/../../out/file",
    "in/new/../escape",
    "in/dangling",
    "in/dangling/new",
    "in/indirect",
    "in/loop",
    "in/a\0",
  ])("refuses %j", (path) => expect(check(path)).toBe(false));
});

describe("config providers", () => {
  function resolve(worker: Config, value: string): string {
    const { config, problems } = resolveVariables({ value }, configProviders(worker));
    return problems.get("value") ?? config.value!;
  }

  it("read only the allowed paths", () => {
    const worker = { "config.providers.file.param.allowed.paths": `${root}/in` };
    expect(resolve(worker, `\${file:${root}/in/file:key}`)).toBe("in/file");
    expect(resolve(worker, `\${file:${root}/in/escape:key}`)).toContain("may not read");
    expect(resolve(worker, `\${directory:${root}/in:../out/file}`)).toContain("may not read");
    expect(resolve(worker, `\${file:${root}/in/file:constructor}`)).toContain("has no constructor");
    expect(resolve({ "group.id": "g" }, `\${file:${root}/in/file:key}`)).toContain("may not read");
    expect(resolve({}, `\${file:${root}/out/file:key}`)).toBe("out/file");
  });

  it("apply the restriction of a declared provider to the built-in ones too", () => {
    const worker = {
      "config.providers": "vars,keys",
      "config.providers.vars.class": "org.apache.kafka.common.config.provider.EnvVarConfigProvider",
      "config.providers.vars.param.allowlist.pattern": "PATH|OM",
      "config.providers.keys.class": "org.apache.kafka.common.config.provider.DirectoryConfigProvider",
      "config.providers.keys.param.allowed.paths": `${root}/in`,
    };
    expect(resolve(worker, "${vars:PATH}")).toBe(process.env.PATH);
    expect(resolve(worker, "${vars:HOME}")).toContain("allowlist.pattern");
    expect(resolve(worker, "${env:HOME}")).toContain("allowlist.pattern");
    expect(resolve(worker, `\${keys:${root}/in:file}`)).toBe("key=in/file");
    expect(resolve(worker, `\${file:${root}/out/file:key}`)).toContain("may not read");
  });

  it("resolve the variables in the worker's own settings", () => {
    expect(resolveWorkerConfig({ "group.id": `\${file:${root}/in/file:key}` })).toEqual({
      "group.id": "in/file",
    });
  });
});
