// test: the archives in this folder. Each holds a data set, such as "formats-3", and in the file `commit` the
// hash of the release that wrote it.
import { globSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { temporaryFolder } from "../process/running-cluster.ts";
import { type EarlierRelease, run } from "./earlier-release.ts";

/** Logs and settings name local folders. Ballast is megabytes of random bytes that nodes recreate. */
const leftOut = /^(broker\.log|server\.properties|LOG(\.old)?|\.ballast.*)$/;

const archiveOf = (dataSet: string): string => join(import.meta.dirname, `${dataSet}.tar.gz`);

export function dataSets(kind = "*"): string[] {
  const archives = globSync(`${kind}-*.tar.gz`, { cwd: import.meta.dirname });
  return archives.map((name) => name.replace(".tar.gz", "")).sort();
}

export function commitOf(dataSet: string): string {
  return run("tar", ["-xzOf", archiveOf(dataSet), "./commit"]).trim();
}

export function unpack(dataSet: string): Disposable & { path: string } {
  const folder = temporaryFolder(`ottla-${dataSet}-`);
  run("tar", ["-xzf", archiveOf(dataSet), "-C", folder.path]);
  return folder;
}

/** Archives `folder`, after removing what ties it to this machine. */
export function pack(dataSet: string, folder: string, { commit }: EarlierRelease): void {
  for (const entry of readdirSync(folder, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    const path = join(entry.parentPath, entry.name);
    const bytes = readFileSync(path);
    if (leftOut.test(entry.name)) rmSync(path);
    // A broker recovers differently after a reboot. With another boot id, it does so on this machine too.
    else if (entry.name === ".clean-shutdown")
      writeFileSync(path, `${bytes}`.replace(/\n.*/, "\nearlier-boot"));
    else if (bytes.includes(join(tmpdir(), "ottla-"))) throw new Error(`${path} names a temporary folder`);
  }
  writeFileSync(join(folder, "commit"), `${commit}\n`);
  run("tar", ["-czf", archiveOf(dataSet), "--owner=0", "--group=0", "--numeric-owner", "-C", folder, "."]);
  process.stdout.write(`${archiveOf(dataSet)}\n`);
}

/** The arguments of a script that creates an archive. */
export function scriptArguments(): { commit: string; number: number } {
  const [, script, commit, number = ""] = process.argv;
  if (commit === undefined || !/^\d+$/.test(number)) throw new Error(`usage: node ${script} COMMIT N`);
  return { commit, number: Number(number) };
}
