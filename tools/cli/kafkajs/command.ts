// `ottla kafkajs pack`, which writes the package that makes libraries load Ottla's replacement for kafkajs.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, relative, sep } from "node:path";
import { type Command, InvalidArgumentError, Option } from "commander";
import { messageOf } from "../../../base/message-of.ts";
import { typedCommand } from "../../../base/shell-command.ts";
import { print, printJson, progress } from "../output/print.ts";
import { UsageError } from "../usage-error.ts";
import { tarball } from "./tarball.ts";

const providers = ["ottla", "ottla-client"];

interface PackOptions {
  for?: string;
  out?: string;
  json?: boolean;
}

interface InstallSteps {
  /** Lines to add to pnpm-workspace.yaml first. */
  readonly workspaceYaml?: readonly string[];
  readonly commands: readonly string[];
}

type Manifest = Partial<Record<"dependencies" | "devDependencies", Record<string, string>>> | null;

export function addKafkajsCommands(program: Command): void {
  program
    .command("kafkajs")
    .description("switch a project from kafkajs to Ottla's client")
    .command("pack")
    .description("write a stand-in package named kafkajs, for libraries that load kafkajs themselves")
    .addOption(
      new Option("--for <package>", "the package that it loads (default: the one in package.json)").choices(
        providers,
      ),
    )
    .option("--out <file>", "where to write it (default: kafkajs-on-PACKAGE.tgz)", tarballName)
    .option("--json", "print the output as JSON")
    .action(pack);
}

function tarballName(text: string): string {
  if (text.endsWith(".tgz")) return text;
  throw new InvalidArgumentError("it should end with .tgz, or package managers take it for a folder.");
}

function readManifest(): Manifest {
  try {
    return JSON.parse(readFileSync("package.json", "utf8").trimStart());
  } catch (error) {
    throw new UsageError(`cannot read package.json (${messageOf(error)}); run this in your project's folder`);
  }
}

/** A service may use `ottla` for its tests only, so `dependencies` decide before `devDependencies`. */
function providerOf(manifest: Manifest): string {
  const [found = []] = [manifest?.dependencies, manifest?.devDependencies]
    .map((section) => providers.filter((name) => section?.[name] !== undefined))
    .filter((names) => names.length > 0);
  if (found.length === 1) return found[0]!;
  throw new UsageError(
    found.length === 0
      ? "package.json lists neither ottla nor ottla-client; install one of them first"
      : "package.json lists both ottla and ottla-client; choose one with --for",
  );
}

function writeOnce(file: string, bytes: Buffer): void {
  try {
    if (existsSync(file) && readFileSync(file).equals(bytes)) return;
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, bytes, { flag: "wx" });
  } catch (error) {
    throw new UsageError(`cannot write ${file} (${messageOf(error)}); remove it, or name another with --out`);
  }
}

/** The steps by package manager. The override reaches libraries that depend on another version of kafkajs. */
function installSteps(specifier: string): Record<string, InstallSteps> {
  const set = (override: string): string =>
    typedCommand(["npm", "pkg", "set", `dependencies.kafkajs=${specifier}`, override]);
  return {
    npm: { commands: [set("overrides.kafkajs=$kafkajs"), "npm install"] },
    pnpm: {
      workspaceYaml: ["overrides:", `  kafkajs: ${JSON.stringify(specifier)}`],
      commands: [typedCommand(["pnpm", "add", `kafkajs@${specifier}`])],
    },
    yarn: { commands: [set(`resolutions.kafkajs=${specifier}`), "yarn install"] },
  };
}

async function pack(options: PackOptions): Promise<void> {
  const manifest = readManifest();
  const provider = options.for ?? providerOf(manifest);
  const file = relative(".", options.out ?? `kafkajs-on-${provider}.tgz`).replaceAll(sep, "/");
  const { standInFiles } = await import("./stand-in.ts");
  writeOnce(file, tarball(standInFiles(provider)));
  if (manifest?.dependencies?.[provider] === undefined)
    progress(`${provider} is not among the dependencies in package.json; add it for use in production`);
  const install = installSteps(`file:./${file}`);
  if (options.json) return printJson({ file, package: provider, install });
  print(`wrote ${file}, a stand-in for kafkajs 2.2.4 that loads ${provider}/kafkajs`);
  for (const [name, { workspaceYaml, commands }] of Object.entries(install)) {
    const first = workspaceYaml && `add this to pnpm-workspace.yaml:\n  ${workspaceYaml.join("\n  ")}\nThen `;
    print(`\nWith ${name}, ${first ?? ""}run:\n  ${commands.join("\n  ")}`);
  }
  print("\nEvery install needs the file: commit it, even if .gitignore has *.tgz, and copy it into images.");
}
