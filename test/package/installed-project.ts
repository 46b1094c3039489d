// test: a project in a temporary folder with the packed package. Only the declared dependencies are linked
// from this tree, so that no network is needed, and an undeclared dependency is noticed.
import { spawnSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { stripVTControlCharacters } from "node:util";
import { version } from "../../base/version.ts";

export const root = fileURLToPath(new URL("../..", import.meta.url));

export interface Ran {
  status: number | null;
  output: string;
}

export interface PackageFolder {
  readonly path: string;
  /** The path of the tarball. */
  readonly tarball: string;
  remove(): void;
}

export function must(command: string, args: readonly string[], cwd: string): string {
  const done = spawnSync(command, args, { cwd, encoding: "utf8", shell: process.platform === "win32" });
  if (done.status === 0) return done.stdout;
  const output = `${done.stdout}${done.stderr}${done.error ?? ""}`;
  throw new Error(`${command} ${args.join(" ")} ended with ${done.status}:\n${output}`);
}

/** Builds and packs this tree, unless OTTLA_PACKAGE names a tarball to use instead. */
export function pack(): PackageFolder {
  return packageFolder((path) => {
    if (process.env.OTTLA_PACKAGE) return resolve(process.env.OTTLA_PACKAGE);
    must(process.execPath, [join(root, "scripts/build.ts")], root);
    must("npm", ["pack", "--silent", "--ignore-scripts", "--offline", "--pack-destination", path], root);
    return join(path, `ottla-${version}.tgz`);
  });
}

/** Builds and packs `ottla-client`. */
export function packClient(): PackageFolder {
  return packageFolder((path) => {
    must("npm", ["run", "pack:client", "--", "--pack-destination", path], root);
    return join(path, `ottla-client-${version}.tgz`);
  });
}

/** `fill` returns the path of the tarball. */
function packageFolder(fill: (path: string) => string): PackageFolder {
  const path = mkdtempSync(join(tmpdir(), "ottla-package-"));
  const remove = (): void => rmSync(path, { recursive: true, force: true });
  try {
    return { path, tarball: fill(path), remove };
  } catch (error) {
    remove();
    throw error;
  }
}

/** Installs a tarball, or a package of the registry, in a new project. Returns the project's path. */
export function install(folder: PackageFolder, specifier: string, { runsScripts = false } = {}): string {
  const path = mkdtempSync(join(folder.path, "project-"));
  writeFileSync(join(path, "package.json"), "{}");
  const flags = ["--prefer-offline", `--ignore-scripts=${!runsScripts}`, "--no-audit", "--no-fund"];
  must("npm", ["install", ...flags, specifier], path);
  return path;
}

/** Unpacks the tarball at the first call. Returns the package's folder. */
function unpacked(folder: PackageFolder): string {
  const path = join(folder.path, "package");
  if (!existsSync(path)) must("tar", ["-xzf", folder.tarball], folder.path);
  return path;
}

/**
 * Projects share the package's files through hard links, because some disks take minutes to delete a copy
 * for each page of the manual. The manifest is copied, since npm may change it.
 */
function linkFiles(from: string, to: string): void {
  mkdirSync(to, { recursive: true });
  for (const entry of readdirSync(from, { withFileTypes: true })) {
    const place = entry.isDirectory() ? linkFiles : entry.name === "package.json" ? cpSync : linkSync;
    place(join(from, entry.name), join(to, entry.name));
  }
}

export class InstalledProject {
  readonly path: string;

  /** `files`: a folder to copy, or file contents by name. `tools`: other packages of the project. */
  constructor(
    folder: PackageFolder,
    options: { name: string; files: string | Record<string, string>; tools: string[] },
  ) {
    const { name, files, tools } = options;
    this.path = join(folder.path, name);
    const modules = join(this.path, "node_modules");
    mkdirSync(this.path, { recursive: true });
    if (typeof files === "string") {
      cpSync(files, this.path, { recursive: true, filter: (from) => !from.includes("node_modules") });
    } else {
      for (const [file, text] of Object.entries(files)) writeFileSync(join(this.path, file), text);
    }
    linkFiles(unpacked(folder), join(modules, "ottla"));
    const { dependencies } = JSON.parse(readFileSync(join(modules, "ottla/package.json"), "utf8"));
    for (const dependency of [...Object.keys(dependencies), ...tools]) this.#link(modules, dependency);
  }

  /** Runs Node in the project. */
  node(...args: string[]): Ran {
    const env: NodeJS.ProcessEnv = { ...process.env };
    // The test runner of the project must not see the variables of this one.
    for (const name of Object.keys(env)) if (/^(VITEST|NODE_TEST|NODE_OPTIONS)/.test(name)) delete env[name];
    const done = spawnSync(process.execPath, args, {
      cwd: this.path,
      encoding: "utf8",
      env,
      timeout: 100_000,
    });
    const output = `${done.stdout}${done.stderr}${done.error ?? ""}`;
    return { status: done.status, output: stripVTControlCharacters(output) };
  }

  #link(modules: string, name: string): void {
    const target = join(modules, name);
    mkdirSync(dirname(target), { recursive: true });
    symlinkSync(join(root, "node_modules", name), target, "junction");
  }
}
