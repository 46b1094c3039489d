// test: `node test/releases/record.ts COMMIT` records a release in a folder beside this file: its examples,
// exported names, commands, settings and HTTP routes. Run it once per release, and never edit the result.
import { cpSync, existsSync, mkdirSync, readFileSync, symlinkSync, unlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "../process/running-cluster.ts";
import { type EarlierRelease, earlierRelease, run } from "../upgrade/earlier-release.ts";
import { commandNames, exportedNames, formatNames, type Names } from "./public-names.ts";
import { routesIn } from "./routes.ts";
import {
  type BrokerTables,
  brokerSettingNames,
  type ConnectTables,
  connectSettingNames,
} from "./setting-names.ts";

/** Builds the release and installs it in `project`. Returns the package's folder. */
function install({ tree }: EarlierRelease, project: string): string {
  const modules = join(tree, "node_modules");
  const { dependencies } = JSON.parse(readFileSync(join(tree, "package.json"), "utf8"));
  // The release may need a package that has been dropped since.
  if (Object.keys(dependencies).some((name) => !existsSync(join(modules, name)))) {
    unlinkSync(modules);
    run("npm", ["ci", "--prefer-offline", "--ignore-scripts", "--no-audit", "--no-fund"], tree);
  }
  run(process.execPath, [join(tree, "scripts/build.ts")]);
  const installed = join(project, "node_modules/ottla");
  for (const name of ["dist", "package.json"])
    cpSync(join(tree, name), join(installed, name), { recursive: true });
  symlinkSync(modules, join(installed, "node_modules"));
  symlinkSync(join(modules, "@types"), join(project, "node_modules/@types"));
  return installed;
}

async function settingNames({ tree, load }: EarlierRelease): Promise<Names> {
  const broker = await load<BrokerTables>("services/config/values.ts", "services/config/topic-settings.ts");
  if (!existsSync(join(tree, "connect"))) return brokerSettingNames(broker);
  const connect = await load<ConnectTables>(
    "connect/config/framework-options.ts",
    "connect/config/worker-settings.ts",
    "connect/connectors/known-connectors.ts",
    "connect/transforms/known-transforms.ts",
  );
  return new Map([...brokerSettingNames(broker), ...connectSettingNames(connect)]);
}

const commit = process.argv[2];
if (commit === undefined) throw new Error("usage: node test/releases/record.ts COMMIT");

using release = earlierRelease(commit);
using project = temporaryFolder("ottla-record-");
const { commandTree } = await import(join(install(release, project.path), "dist/cli/main.js"));
const folder = join(import.meta.dirname, commit);
mkdirSync(folder, { recursive: true });
writeFileSync(join(folder, "exports.txt"), formatNames(exportedNames(project.path)));
writeFileSync(join(folder, "commands.txt"), formatNames(commandNames(await commandTree())));
writeFileSync(join(folder, "settings.txt"), formatNames(await settingNames(release)));
writeFileSync(join(folder, "routes.txt"), `${routesIn(release.tree).join("\n")}\n`);
// An archive, so that formatters and renames leave the programs as they were released.
run("git", ["archive", "--output", join(folder, "examples.tar.gz"), commit, "examples"]);
