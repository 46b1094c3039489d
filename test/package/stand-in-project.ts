// test: switches a project to the stand-in for kafkajs by following the steps that the command prints.
import { execSync } from "node:child_process";
import { globSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { typedCommand } from "../../base/shell-command.ts";
import { must } from "./installed-project.ts";

export interface PackageManager {
  readonly name: string;
  /** Its script. By default, the shell finds it by its name. */
  readonly program?: string;
  /** The arguments for an install from the lock file. */
  readonly fromLockFile: readonly string[];
}

/**
 * Installs the project as it is, switches it, and installs it again from the lock file. `ottla` is the path
 * of the command's script. Returns a function that runs a command line in the project.
 */
export function switchToStandIn(path: string, tool: PackageManager, ottla: string): (line: string) => string {
  const { name, program, fromLockFile } = tool;
  const env = {
    ...process.env,
    npm_config_prefer_offline: "true",
    npm_config_ignore_scripts: "true",
    npm_config_audit: "false",
    npm_config_store_dir: `${path}-store`,
    YARN_GLOBAL_FOLDER: `${path}-store`,
    YARN_NPM_REGISTRY_SERVER: must("npm", ["config", "get", "registry"], path).trim(),
    YARN_ENABLE_TELEMETRY: "0",
    // Otherwise pnpm and Yarn refuse to change the lock file.
    CI: "false",
  };
  const start = program === undefined ? name : typedCommand([process.execPath, program]);
  const shell = (line: string): string => {
    const command = line.startsWith(`${name} `) ? start + line.slice(name.length) : line;
    return execSync(command, { cwd: path, env, encoding: "utf8", stdio: "pipe" });
  };
  shell(`${name} install`);
  const { install } = JSON.parse(must(process.execPath, [ottla, "kafkajs", "pack", "--json"], path));
  const { workspaceYaml, commands } = install[name];
  if (workspaceYaml) writeFileSync(join(path, "pnpm-workspace.yaml"), workspaceYaml.join("\n"));
  for (const line of commands) shell(line);
  for (const file of globSync("{node_modules,.pnp.cjs}", { cwd: path }))
    rmSync(join(path, file), { recursive: true });
  // `npm ci` reads another cached list of versions than `npm install`, and it may lack those just locked.
  env.npm_config_prefer_offline = "false";
  shell(typedCommand([name, ...fromLockFile]));
  return shell;
}
