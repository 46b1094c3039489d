// test: provides what parts need, each thing once per run: the packed package, and installed software.
import { spawnSync } from "node:child_process";
import { closeSync, openSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "../support/tidy/source-tree.ts";
import type { Need } from "./parts.ts";
import { runInGroup } from "./process-group.ts";

type Variables = Record<string, string>;

const prepare = join(root, "deploy/ci/prepare.sh");

export class Needs implements Disposable {
  readonly #provided = new Map<Need, Variables>();
  readonly #folder: string;
  readonly #isInstalling: boolean;
  readonly #signal: AbortSignal;

  constructor(options: { folder: string; isInstalling: boolean; signal: AbortSignal }) {
    this.#folder = options.folder;
    this.#isInstalling = options.isInstalling;
    this.#signal = options.signal;
  }

  /**
   * Returns the environment variables for a part with these needs. Other parts must not get them: for the
   * compose files, OTTLA_PACKAGE has another meaning.
   */
  async provide(needs: readonly Need[]): Promise<Variables> {
    for (const need of needs.filter((one) => !this.#provided.has(one)))
      this.#provided.set(need, need === "package" ? await this.#pack() : await this.#install(need));
    return Object.assign({}, ...needs.map((need) => this.#provided.get(need)));
  }

  [Symbol.dispose](): void {
    if (!this.#isInstalling || !this.#provided.has("containers")) return;
    spawnSync("bash", [prepare, "done", String(process.pid)], { stdio: "inherit", timeout: 60_000 });
  }

  /** If the build fails, each test that needs the package builds it again, and fails with that error. */
  async #pack(): Promise<Variables> {
    if (process.env.OTTLA_PACKAGE) return {};
    console.log("  building the package");
    if (!(await this.#run([process.execPath, "scripts/build.ts"])).isDone) return {};
    const pack = ["npm", "pack", "--silent", "--ignore-scripts", "--offline"];
    const { isDone, stdout } = await this.#run([...pack, "--pack-destination", this.#folder]);
    return isDone ? { OTTLA_PACKAGE: join(this.#folder, stdout.at(-1)!) } : {};
  }

  async #install(need: Need): Promise<Variables> {
    if (!this.#isInstalling) return {};
    const { isDone, stdout, stderr } = await this.#run(["bash", prepare, need, String(process.pid)]);
    if (!isDone) console.log(`  ${need} could not be installed: ${stderr.at(-1)}`);
    const settings = stdout
      .map((line) => /^([A-Z][A-Z0-9_]*)=(.*)$/.exec(line))
      .filter((match) => match !== null);
    return Object.fromEntries(settings.map(([, name, value]) => [name, value]));
  }

  async #run(command: readonly string[]): Promise<{ isDone: boolean; stdout: string[]; stderr: string[] }> {
    const paths = [join(this.#folder, "stdout"), join(this.#folder, "stderr")] as const;
    const output = [openSync(paths[0], "w"), openSync(paths[1], "w")] as const;
    const isDone = await runInGroup(command, { signal: this.#signal, output, leavesDaemon: true });
    for (const descriptor of output) closeSync(descriptor);
    const linesOf = (path: string): string[] => readFileSync(path, "utf8").trimEnd().split("\n");
    return { isDone, stdout: linesOf(paths[0]), stderr: linesOf(paths[1]) };
  }
}
