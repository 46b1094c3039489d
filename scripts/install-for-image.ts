// Replaces node_modules in the current folder with what the image needs: the production dependencies and the
// named drivers, with the versions and hashes of package-lock.json. It rewrites package.json, so run it only
// in a copy. A driver that is named with a version, or that is no devDependency, is installed unlocked.
//
//   node scripts/install-for-image.ts pg mysql2
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";

function npm(...args: string[]): void {
  execFileSync("npm", [...args, "--ignore-scripts", "--no-audit", "--no-fund"], { stdio: "inherit" });
}

// Some versions of npm would keep every optional peer that the lock file has.
const { devDependencies, peerDependencies, peerDependenciesMeta, ...manifest } = JSON.parse(
  readFileSync("package.json", "utf8"),
);
const unlocked: string[] = [];
for (const driver of process.argv.slice(2)) {
  if (Object.hasOwn(devDependencies, driver)) manifest.dependencies[driver] = devDependencies[driver];
  else unlocked.push(driver);
}
writeFileSync("package.json", `${JSON.stringify(manifest, null, 2)}\n`);
npm("ci");
if (unlocked.length > 0) {
  console.error(`installing ${unlocked.join(", ")} without the lock file`);
  npm("install", "--no-save", ...unlocked);
}
