// Makes a package's CycloneDX SBOM. `npm sbom` knows the dependencies that were installed with it, and the
// licenses.txt files that the bundlers wrote name the libraries inside it.
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { JsonStrictValidator } from "@cyclonedx/cyclonedx-library/Validation";
import { run } from "./programs.ts";

export interface Component {
  readonly "bom-ref": string;
  readonly name: string;
  readonly version: string;
  readonly [field: string]: unknown;
}

/** The heading of scripts/build/vendor.ts, or Vite's, which has a dash and may lack the license. */
const heading = /^## (\S+) (?:- )?(\d+\.\d+\.\S+)(?: \((.+)\))?$/gm;

function bundledIn(folder: string): Component[] {
  const headings = globSync("dist/**/licenses.txt", { cwd: folder }).flatMap((file) => {
    const found = [...readFileSync(join(folder, file), "utf8").matchAll(heading)];
    if (found.length === 0) throw new Error(`found no library in ${file}; update scripts/release/sbom.ts`);
    return found;
  });
  const components = headings.map(([, name = "", version = "", license]) => ({
    // A library can be both bundled and installed.
    "bom-ref": `bundled:${name}@${version}`,
    type: "library",
    name,
    version,
    scope: "required",
    purl: `pkg:npm/${name.replace("@", "%40")}@${encodeURIComponent(version)}`,
    licenses: license === undefined ? [] : [{ expression: license }],
    properties: [{ name: "cdx:npm:package:bundled", value: "true" }],
  }));
  return [...new Map(components.map((one) => [one["bom-ref"], one])).values()];
}

/** `project` has installed only the package `name`. Returns JSON that conforms to CycloneDX's schema. */
export async function sbomOf(name: string, project: string): Promise<string> {
  // Unlike node_modules, the lockfile has the native packages of every platform.
  const bom = JSON.parse(
    await run("npm", ["sbom", "--sbom-format=cyclonedx", "--package-lock-only"], project),
  );
  // These two fields hold the builder's registry and paths.
  const installed: Component[] = bom.components.map(
    ({ externalReferences: _, properties: __, ...portable }: Component) => portable,
  );
  const own = installed.find((one) => one.name === name)!;
  const bundled = bundledIn(join(project, "node_modules", name));
  const graph: { ref: string; dependsOn: string[] }[] = bom.dependencies;
  graph.find(({ ref }) => ref === own["bom-ref"])!.dependsOn.push(...bundled.map((one) => one["bom-ref"]));
  const complete = {
    ...bom,
    metadata: { ...bom.metadata, lifecycles: [{ phase: "post-build" }], component: own },
    components: [...installed.filter((one) => one !== own), ...bundled],
    dependencies: graph.filter(({ ref }) => ref !== bom.metadata.component["bom-ref"]),
  };
  const text = `${JSON.stringify(complete, null, 2)}\n`;
  const errors = await new JsonStrictValidator(bom.specVersion).validate(text);
  if (errors !== null)
    throw new Error(`the SBOM of ${name} is not valid CycloneDX: ${JSON.stringify(errors)}`);
  return text;
}
