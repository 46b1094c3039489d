// test: reads the pages and examples of the Streams guide, and saves the examples as a user's project.
//
// Each `ts` block is a complete program, and a `text` block right after it is what the program prints.
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

export const root = fileURLToPath(new URL("../..", import.meta.url));

/** Relative to the root. The first one is the entry page. */
export const pages: readonly string[] = [
  "docs/guide/streams/index.md",
  ...readdirSync(join(root, "docs/guide/streams"))
    .filter((name) => name !== "index.md")
    .map((name) => `docs/guide/streams/${name}`),
];

/** Where the examples expect a cluster. Tests replace it with the address of their own. */
export const shownBootstrap = "127.0.0.1:9092";

export interface Example {
  /** Its page and number, as in "joins-2". */
  readonly name: string;
  readonly code: string;
  /** Null if the page shows none. */
  readonly output: string | null;
  readonly needsCluster: boolean;
}

export function readPage(page: string): string {
  return readFileSync(join(root, page), "utf8");
}

export const examples: readonly Example[] = pages.flatMap((page) =>
  [...readPage(page).matchAll(/^```ts\n(.*?)^```\n(?:\n```text\n(.*?)^```$)?/gms)].map((match, index) => ({
    name: `${page === pages[0] ? "entry" : basename(page, ".md")}-${index + 1}`,
    code: match[1]!,
    output: match[2] ?? null,
    needsCluster: match[1]!.includes("bootstrap"),
  })),
);

/** A temporary project that can import only "ottla" and "ottla/streams", from the sources of this tree. */
export class GuideProject {
  readonly path: string = mkdtempSync(join(tmpdir(), "ottla-guide-"));

  constructor() {
    const client = join(root, "client/index.ts");
    const streams = join(root, "streams/index.ts");
    const exports = { ".": "./client.js", "./streams": "./streams.js" };
    mkdirSync(join(this.path, "node_modules/ottla"), { recursive: true });
    this.save("node_modules/ottla/package.json", JSON.stringify({ name: "ottla", type: "module", exports }));
    this.save("node_modules/ottla/client.js", `export * from "${pathToFileURL(client)}";`);
    this.save("node_modules/ottla/streams.js", `export * from "${pathToFileURL(streams)}";`);
    this.save("package.json", JSON.stringify({ type: "module" }));
    const compilerOptions = {
      paths: { ottla: [client], "ottla/streams": [streams] },
      typeRoots: [join(root, "node_modules/@types")],
    };
    const config = { extends: join(root, "tsconfig.json"), compilerOptions, include: ["*.ts"] };
    this.save("tsconfig.json", JSON.stringify(config));
  }

  /** Returns the path of the file. */
  save(name: string, text: string): string {
    const file = join(this.path, name);
    writeFileSync(file, text);
    return file;
  }

  [Symbol.dispose](): void {
    rmSync(this.path, { recursive: true, force: true });
  }
}
