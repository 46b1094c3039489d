// Every place that states the version. `npm run release` writes them, and base/version.test.ts checks them.
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";

const number = "(?:0|[1-9]\\d*)";
/** The versions that npm, Helm, an image's tag and Kafka's ApiVersions request all accept. */
const anyVersion = `${number}\\.${number}\\.${number}(?:-(?:alpha|beta|rc)\\.${number})?`;

export function isVersion(text: string): boolean {
  return new RegExp(`^${anyVersion}$`).test(text);
}

interface Place {
  readonly files: string;
  /** Matches the text that precedes the version. */
  readonly after: RegExp;
  /** Whether these files may lack the version. */
  readonly isOptional?: boolean;
}

const places: readonly Place[] = [
  { files: "base/version.ts", after: /^export const version = "/ },
  { files: "{package.json,client/package/package.json}", after: /^ {2}"version": "/ },
  { files: "package-lock.json", after: /"name": "ottla",\s+"version": "/ },
  { files: "deploy/Dockerfile", after: /^ARG VERSION=/ },
  { files: "deploy/helm/ottla/Chart.yaml", after: /^(?:version|appVersion): / },
  { files: "examples/**/package.json", after: /"ottla": "\^/ },
  // Names of tarballs and images. Other mentions, such as the version that a benchmark measured, stay.
  {
    files: "{README.md,CONTRIBUTING.md,client/package/README.md,{docs,examples}/**/*.md}",
    after: /\bottla(?:-client)?-|\bottla:|\bottla, tag: |image\.tag=/,
    isOptional: true,
  },
];

/** Returns the new text of each file below `root` that states another version, by relative path. */
export function versionEdits(root: string, version: string): Map<string, string> {
  const edits = new Map<string, string>();
  for (const { files, after, isOptional } of places) {
    const pattern = new RegExp(`(${after.source})${anyVersion}`, "gm");
    const paths = globSync(files, { cwd: root, exclude: ["**/node_modules", "docs/site"] });
    const missing = (where: string): Error =>
      new Error(`found no version in ${where}; restore it, or update scripts/release/version-places.ts`);
    if (paths.length === 0) throw missing(files);
    for (const path of paths) {
      const text = readFileSync(join(root, path), "utf8");
      if (!isOptional && text.search(pattern) < 0) throw missing(path);
      const edited = text.replace(pattern, (_, before) => before + version);
      if (edited !== text) edits.set(path, edited);
    }
  }
  return edits;
}
