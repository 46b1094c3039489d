// test: programs, scripts and configurations that were written against a release work with the packed
// package. record.ts records a release; test/upgrade tests its stored data.
import { createHash } from "node:crypto";
import { existsSync, globSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { freePort } from "../../base/real/free-ports.ts";
import { InstalledProject, type PackageFolder, pack } from "../package/installed-project.ts";
import { Workers } from "../process/connect/workers.ts";
import { runCluster, temporaryFolder } from "../process/running-cluster.ts";
import { call } from "../schemas/registry-calls.ts";
import { run } from "../upgrade/earlier-release.ts";
import { commandNames, exportedNames, missingNames, type Names } from "./public-names.ts";
import { missingRoutes, type Server } from "./routes.ts";
import { missingSettings } from "./setting-names.ts";

const releases = readdirSync(import.meta.dirname, { withFileTypes: true })
  .filter((entry) => entry.isDirectory())
  .map(({ name }) => name);
const tools = ["typescript", "@types/node", "vitest", "testcontainers", "@opentelemetry/api"];
const slow = { timeout: 200_000 };

const recorded = (release: string, file: string): string =>
  readFileSync(join(import.meta.dirname, release, file), "utf8");

const unpacked = temporaryFolder("ottla-examples-");
for (const release of releases) {
  const folder = join(unpacked.path, release);
  mkdirSync(folder);
  run("tar", ["-xzf", join(import.meta.dirname, release, "examples.tar.gz"), "-C", folder]);
}

/** The example folders with a file that matches `pattern`. Identical ones are listed once. */
function examplesWith(pattern: string): string[] {
  const folders = globSync(`*/examples/${pattern}`, { cwd: unpacked.path }).map(dirname).sort();
  const hashOf = (folder: string): string => {
    const cwd = join(unpacked.path, folder);
    const hash = createHash("sha256");
    for (const file of globSync("**/*.{ts,js,json}", { cwd }).sort())
      hash.update(file).update(readFileSync(join(cwd, file)));
    return hash.digest("hex");
  };
  return [...new Map(folders.map((folder) => [hashOf(folder), folder])).values()];
}

let packed: PackageFolder;
let current: InstalledProject;

beforeAll(() => {
  packed = pack();
  current = new InstalledProject(packed, { name: "current", files: {}, tools });
}, 300_000);

afterAll(() => {
  unpacked[Symbol.dispose]();
  packed?.remove();
}, 300_000);

describe("the package", () => {
  let exports: Names;
  let commands: Names;

  beforeAll(async () => {
    exports = exportedNames(current.path);
    const { commandTree } = await import(join(current.path, "node_modules/ottla/dist/cli/main.js"));
    commands = commandNames(await commandTree());
  }, slow.timeout);

  it.each(releases)("has every export, member and option of %s", (release) => {
    expect(missingNames(recorded(release, "exports.txt"), exports)).toEqual([]);
  });

  it.each(releases)("has every command and flag of %s", (release) => {
    expect(missingNames(recorded(release, "commands.txt"), commands)).toEqual([]);
  });

  it.each(releases)("has every setting of %s", (release) => {
    expect(missingSettings(recorded(release, "settings.txt"))).toEqual([]);
  });

  it("notices a setting or a value that is missing", () => {
    const absent = [
      "broker absent",
      "connector file-sink: absent",
      "connector file-sink: class:Absent",
      "connector file-sink: format=absent",
      "connector generator: schema.string",
      "worker: config.providers.file.absent",
    ];
    const lines = absent.map((line) => (line.includes(":") ? line : `${line}:`));
    expect(missingSettings(lines.join("\n"))).toEqual(absent);
  });

  it("notices a name that is missing", () => {
    const names = new Map([["ottla Producer", ["(value)", "send"]]]);
    const lines = "ottla Producer: (value) flush send\nottla Consumer: (value)\n";
    expect(missingNames(lines, names)).toEqual(["ottla Producer: flush", "ottla Consumer"]);
  });
});

describe("the package's servers", slow, () => {
  const stack = new AsyncDisposableStack();
  let launcher: string;
  let urls: Record<Server, string>;

  beforeAll(async () => {
    launcher = join(current.path, "node_modules/ottla/bin/ottla.mjs");
    const registry = `127.0.0.1:${await freePort()}`;
    const settings = { "ottla.schemas.listener": registry };
    const { cluster } = stack.use(await runCluster({ brokers: 1, settings, launcherOf: () => launcher }));
    // The variables of the examples. Nothing connects to these addresses.
    for (const name of ["SHOP", "HOURS", "BANK"]) {
      vi.stubEnv(`${name}_URL`, "jdbc:postgresql://127.0.0.1/example");
      vi.stubEnv(`${name}_USER`, "example");
    }
    vi.stubEnv("SEARCH_URL", "http://127.0.0.1");
    vi.stubEnv("BANK_FILE", join(current.path, "bank.csv"));
    vi.stubEnv("PEOPLE_FOLDER", current.path);
    const port = await stack.use(new Workers(cluster.bootstrap, [], launcher)).start();
    urls = {
      broker: `http://${cluster.broker(1).http}`,
      connect: `http://127.0.0.1:${port}`,
      registry: `http://${registry}`,
    };
    await vi.waitUntil(async () => (await call(urls.registry, "GET /subjects")).status === 200, 60_000);
  }, slow.timeout);

  afterAll(async () => {
    vi.unstubAllEnvs();
    await stack.disposeAsync();
  });

  it.each(releases)("have every route of %s", async (release) => {
    expect(await missingRoutes(recorded(release, "routes.txt").trimEnd().split("\n"), urls)).toEqual([]);
  });

  it("show which routes they lack", async () => {
    const routes = Object.keys(urls).flatMap((server) => [`${server} GET /absent`, `${server} PATCH /`]);
    expect(await missingRoutes(routes, urls)).toEqual(routes);
  });

  // Running them takes database servers. `plan` checks a configuration without contacting any.
  it("accept the connectors of all examples", () => {
    const folders = examplesWith("connect/*/*.json");
    expect(folders).not.toEqual([]);
    for (const folder of folders) {
      const { status, output } = current.node(
        launcher,
        "connect",
        "plan",
        join(unpacked.path, folder),
        "--url",
        urls.connect,
      );
      expect(status, `${folder}: ${output}`).toBe(0);
    }
  });
});

describe.each(examplesWith("**/package.json"))("the programs in %s", slow, (name) => {
  it("compile, and pass their tests", () => {
    const project = new InstalledProject(packed, { name, files: join(unpacked.path, name), tools });
    if (existsSync(join(project.path, "tsconfig.json")))
      expect(project.node("node_modules/typescript/bin/tsc", "--noEmit")).toEqual({ status: 0, output: "" });
    const { scripts } = JSON.parse(readFileSync(join(project.path, "package.json"), "utf8"));
    const [command, ...args] = scripts.test.split(" ");
    const runner = command === "vitest" ? ["node_modules/vitest/vitest.mjs"] : [];
    const { status, output } = project.node(...runner, ...args);
    expect(status, output).toBe(0);
    expect(output).toMatch(/pass [1-9]|Tests +[1-9]\d* passed/);
  });
});
