// Builds and tries the files of a release. They reach the output folder only if all of them work.
import { hash } from "node:crypto";
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { install, pack, packageFolders } from "./packages.ts";
import { run } from "./programs.ts";
import { sbomOf } from "./sbom.ts";
import { tryChart, tryPackages } from "./trial.ts";

/** Returns the names of the files that it has written to `out`. Other files there are left alone. */
export async function buildArtifacts(version: string, out: string): Promise<string[]> {
  const work = mkdtempSync(join(tmpdir(), "ottla-release-"));
  try {
    const staged = join(work, "staged");
    mkdirSync(staged);
    console.log("Packing and rendering the Helm chart");
    await run("helm", ["package", "deploy/helm/ottla", "--destination", work]);
    // Helm and npm both name their file ottla-VERSION.tgz.
    const chart = join(staged, `ottla-chart-${version}.tgz`);
    renameSync(join(work, `ottla-${version}.tgz`), chart);
    await tryChart(chart, version);
    for (const [name, folder] of Object.entries(packageFolders)) {
      console.log(`Building ${name}`);
      const tarball = await pack(folder, staged);
      console.log(`Installing ${name} in a new project, and writing its SBOM`);
      await install(tarball, join(work, name));
      writeFileSync(join(staged, `${name}-${version}.cdx.json`), await sbomOf(name, join(work, name)));
    }
    console.log("Starting a broker, then producing and consuming with both packages");
    await tryPackages(work, version);
    const sums = readdirSync(staged).map(
      (name) => `${hash("sha256", readFileSync(join(staged, name)))}  ${name}\n`,
    );
    writeFileSync(join(staged, "SHA256SUMS"), sums.join(""));
    cpSync(staged, out, { recursive: true });
    return readdirSync(staged);
  } finally {
    rmSync(work, { recursive: true, force: true, maxRetries: 3 });
  }
}
