// test: hard memory limits for broker processes, as in containers: a cgroup each, below that of this process.
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const ownOttla = fileURLToPath(new URL("../../../bin/ottla.mjs", import.meta.url));

function ownCgroup(): string {
  const text = readFileSync("/proc/self/cgroup", "utf8");
  const version1 = /^\d+:memory:(.*)$/m.exec(text)?.[1];
  return version1 ? `/sys/fs/cgroup/memory${version1}` : `/sys/fs/cgroup${/^0::(.*)$/m.exec(text)?.[1]}`;
}

export class MemoryLimits implements Disposable {
  readonly #cgroups: string[] = [];
  readonly #bytes: number;

  constructor(bytes: number) {
    this.#bytes = bytes;
  }

  /** Why no limit can be set here; null if one can. */
  static missing(): string | null {
    try {
      using limits = new MemoryLimits(2 ** 30);
      limits.#create();
      return null;
    } catch (error) {
      return `a memory cgroup that this user may divide (${error})`;
    }
  }

  /** Writes a stand-in for bin/ottla.mjs into `folder`. It starts Node again, which then sees its limit. */
  launcher(folder: string, ottla = ownOttla): string {
    const path = join(folder, `launcher-${this.#cgroups.length}.mjs`);
    const lines = [
      'import { writeFileSync } from "node:fs";',
      `writeFileSync(${JSON.stringify(`${this.#create()}/cgroup.procs`)}, String(process.pid));`,
      `const command = [process.execPath, ${JSON.stringify(ottla)}, ...process.argv.slice(2)];`,
      "process.execve(process.execPath, command, process.env);",
    ];
    writeFileSync(path, lines.join("\n"));
    return path;
  }

  #create(): string {
    const path = `${ownCgroup()}/ottla-${process.pid}-${this.#cgroups.length}`;
    mkdirSync(path);
    this.#cgroups.push(path);
    const isVersion1 = existsSync(`${path}/memory.limit_in_bytes`);
    const set = (name: string, value: number): void =>
      writeFileSync(`${path}/${name}`, String(value), { flag: "r+" });
    set(isVersion1 ? "memory.limit_in_bytes" : "memory.max", this.#bytes);
    const swap = isVersion1 ? "memory.swappiness" : "memory.swap.max";
    if (existsSync(`${path}/${swap}`)) set(swap, 0);
    return path;
  }

  /** The processes must have ended. */
  [Symbol.dispose](): void {
    for (const path of this.#cgroups.splice(0)) rmdirSync(path);
  }
}

export function peakMegabytes(pid: number): number {
  return Math.round(
    (Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))![1]) * 1024) / 1e6,
  );
}
