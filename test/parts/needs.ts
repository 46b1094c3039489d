// test: provides what parts need, each thing once per run: the packed package, and installed software.
import { spawnSync } from "node:child_process";
import { closeSync, openSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "../support/tidy/source-tree.ts";
import type { Need } from "./part.ts";
import { runInGroup } from "./process-group.ts";

type Variables = Record<string, string>;

const prepare = join(root, "deploy/ci/prepare.sh");

export class Needs implements Disposable {
  readonly #provided = new Map<Need, Promise<Variables>>();
  readonly #folder: string;
  readonly #isInstalling: boolean;

  constructor(options: { folder: string; isInstalling: boolean }) {
    this.#folder = options.folder;
    this.#isInstalling = options.isInstalling;
  }

  /**
   * Returns the environment variables for a part with these needs. Other parts must not get them: for the
   * compose files, OTTLA_PACKAGE has another meaning. Throws if something cannot be provided.
   */
  async provide(needs: readonly Need[], signal: AbortSignal): Promise<Variables> {
    const variables: Variables = {};
    for (const need of needs) {
      const provided =
        this.#provided.get(need) ?? (need === "package" ? this.#pack(signal) : this.#install(need, signal));
      this.#provided.set(need, provided);
      Object.assign(variables, await provided);
    }
    return variables;
  }

  [Symbol.dispose](): void {
    if (!this.#isInstalling || !this.#provided.has("containers")) return;
    spawnSync("bash", [prepare, "done", String(process.pid)], { stdio: "inherit", timeout: 60_000 });
  }

  async #pack(signal: AbortSignal): Promise<Variables> {
    if (process.env.OTTLA_PACKAGE) return {};
    console.log("  building the package");
    await this.#run([process.execPath, "scripts/build.ts"], signal);
    const pack = ["npm", "pack", "--silent", "--ignore-scripts", "--offline"];
    const lines = await this.#run([...pack, "--pack-destination", this.#folder], signal);
    return { OTTLA_PACKAGE: join(this.#folder, lines.at(-1)!) };
  }

  async #install(need: Need, signal: AbortSignal): Promise<Variables> {
    if (!this.#isInstalling) return {};
    const lines = await this.#run(["bash", prepare, need, String(process.pid)], signal);
    const settings = lines.map((line) => /^([A-Z][A-Z0-9_]*)=(.*)$/.exec(line));
    return Object.fromEntries(
      settings.filter((match) => match !== null).map(([, name, value]) => [name, value]),
    );
  }

  /** Returns the lines of its stdout. */
  async #run(command: readonly string[], signal: AbortSignal): Promise<string[]> {
    const paths = [join(this.#folder, "stdout"), join(this.#folder, "stderr")] as const;
    const output = [openSync(paths[0], "w"), openSync(paths[1], "w")] as const;
    const isDone = await runInGroup(command, { signal, output, leavesDaemon: true });
    for (const descriptor of output) closeSync(descriptor);
    const linesOf = (path: string): string[] => readFileSync(path, "utf8").trimEnd().split("\n");
    if (isDone) return linesOf(paths[0]);
    const ends = paths.flatMap((path) => linesOf(path).slice(-10));
    throw new Error([`${command.join(" ")} failed:`, ...ends].join("\n"));
  }
}
