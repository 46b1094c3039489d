// Stores profiles, which are named sets of connection flags. Each has a file of its own in the user's
// configuration folder, so that two commands that run at once cannot undo each other's change.
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { messageOf } from "../../../base/message-of.ts";
import { readCommandConfig } from "../options/security-flags.ts";
import { UsageError } from "../usage-error.ts";

/** The flags that name files. A profile stores their absolute paths, and never their contents. */
export const fileFlags = [
  "commandConfig",
  "tlsCa",
  "tlsCert",
  "tlsKey",
  "passwordFile",
  "tokenFile",
  "schemaRegistryCa",
] as const;

export const profileFlags = [
  "bootstrap",
  "tls",
  "user",
  "saslMechanism",
  "schemaRegistry",
  "schemaRegistryUser",
  ...fileFlags,
] as const;

export type Profile = { readonly bootstrap: string } & Readonly<
  Partial<Record<(typeof profileFlags)[number], string | true>>
>;

const folder = (): string => join(process.env.XDG_CONFIG_HOME || join(homedir(), ".config"), "ottla");
const currentFile = (): string => join(folder(), "current-profile");

/** Throws UsageError for a name that is not safe as a file name. */
function fileOf(name: string): string {
  if (/^\w[\w.-]{0,99}$/.test(name)) return join(folder(), "profiles", `${name}.json`);
  const rule = "use letters, digits, dots, dashes and underscores";
  throw new UsageError(`${JSON.stringify(name)} cannot be the name of a profile; ${rule}`);
}

/** Null if it does not exist. */
function readText(path: string): string | null {
  try {
    return readFileSync(path, "utf8").replace(/^\ufeff/, "");
  } catch (error) {
    if (["ENOENT", "ENOTDIR"].includes((error as NodeJS.ErrnoException).code ?? "")) return null;
    throw new UsageError(`cannot read ${path}: ${messageOf(error)}`);
  }
}

function writeText(path: string, text: string): void {
  mkdirSync(join(folder(), "profiles"), { recursive: true, mode: 0o700 });
  const draft = `${path}.${process.pid}.tmp`;
  writeFileSync(draft, text, { mode: 0o600, flush: true });
  renameSync(draft, path);
}

export function profileNames(): string[] {
  try {
    const files = readdirSync(join(folder(), "profiles")).filter((file) => file.endsWith(".json"));
    return files.map((file) => file.slice(0, -".json".length)).sort();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
    throw error;
  }
}

function unknownProfile(name: string): UsageError {
  const names = profileNames();
  const others = names.length === 0 ? "" : `, only ${names.join(", ")}`;
  return new UsageError(`there is no profile ${name}${others}; \`ottla profile set\` creates one`);
}

/** Empty if there is none. A file's address is not stored, so that it stays with the file's login. */
export function bootstrapOf({ bootstrap, commandConfig }: Partial<Profile>): string {
  if (bootstrap || typeof commandConfig !== "string") return bootstrap ?? "";
  return String(readCommandConfig("--command-config", commandConfig).bootstrap ?? "");
}

/** Throws UsageError. */
export function readProfile(name: string): Profile {
  const path = fileOf(name);
  const text = readText(path);
  if (text === null) throw unknownProfile(name);
  try {
    const profile = JSON.parse(text);
    for (const [flag, value] of Object.entries(profile)) {
      if (!profileFlags.some((known) => known === flag))
        throw new Error(`${flag} is not a setting of profiles`);
      if (flag === "tls" ? value !== true : typeof value !== "string")
        throw new Error(`${flag} has a wrong type`);
    }
    const bootstrap = bootstrapOf(profile);
    if (bootstrap === "") throw new Error("bootstrap is missing");
    return { ...profile, bootstrap };
  } catch (error) {
    const reason = error instanceof SyntaxError ? "it is not JSON" : messageOf(error);
    throw new UsageError(`${path}: ${reason}; correct it, or run \`ottla profile set ${name}\` again`);
  }
}

/** Returns the path of its file. */
export function writeProfile(name: string, profile: Partial<Profile>): string {
  const path = fileOf(name);
  writeText(path, `${JSON.stringify(profile, null, 2)}\n`);
  return path;
}

export function deleteProfile(name: string): void {
  if (readText(fileOf(name)) === null) throw unknownProfile(name);
  if (storedCurrent() === name) storeCurrent(null);
  rmSync(fileOf(name));
}

/** The profile that `ottla profile use` has chosen. */
export function storedCurrent(): string | null {
  try {
    return readFileSync(currentFile(), "utf8").trim() || null;
  } catch {
    // A service may run without a home folder, or with one that it may not read.
    return null;
  }
}

export function storeCurrent(name: string | null): void {
  if (name === null) rmSync(currentFile(), { force: true });
  else writeText(currentFile(), `${name}\n`);
}
