// entry: builds the npm package in dist/: JavaScript and types from the sources, the peer protocol beside
// its loader, and bundles of the command line and of the library.
//
// A broker has three hundred modules, and finding and linking them takes most of its start time. dist/run/
// therefore has them in few files, without the dependencies. Modules that are rarely imported stay separate.
// dist/lib/ is the same for programs that import the package: client and testing are in one bundle, so that
// they share their classes. dist/cjs/ has the library as CommonJS, for loaders that cannot `require` an ES
// module, such as Jest's. Node itself never loads it ("module-sync" in package.json), so a program that both
// imports and requires the package has each class once.
//
// npm runs this automatically when it packs or installs a clone, also for `npm install git+...` (see
// "prepare" in package.json). `npm ci` does not set npm_package_resolved, and builds nothing. `npx ottla` in
// a clone installs a link to it: npm_package_resolved is "null" then, and nothing is built, because the
// sources run as they are.
import { spawnSync } from "node:child_process";
import { cpSync, globSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { rolldown } from "rolldown";

/**
 * Runs before the imports. Without it, older versions of Node load the package and fail at the first call of
 * a client.
 */
const versionCheck = `if (typeof Promise.withResolvers !== "function") {
  const found = "ottla needs Node 24 or newer, and this is Node " + process.versions.node;
  throw new Error(found + ". For this project: npm i -D node@24, and start it with npm run or npx.");
}`;

/** Without a flag, Jest cannot run `import()` either. */
const commonJsFiles = {
  entryFileNames: "[name].cjs",
  chunkFileNames: "[name]-[hash].cjs",
  dynamicImportInCjs: false,
  strict: true,
};

/** A secure test cluster needs these. They exist only as ES modules, so dist/cjs/ has a converted copy. */
const converted = ["@peculiar/x509", "jose"];

const root = fileURLToPath(new URL("..", import.meta.url));
const dist = join(root, "dist");

function run(command: string, args: string[]): void {
  const done = spawnSync(resolve(root, "node_modules/.bin", command), args, { cwd: root, stdio: "inherit" });
  if (done.status !== 0) {
    process.stderr.write(`build: ${command} ${args.join(" ")} ended with ${done.status}\n`);
    process.exit(1);
  }
}

/** `entries` maps names of files in `to` to the modules that they start with. */
async function putTogether(
  to: string,
  entries: Readonly<Record<string, string>>,
  { banner = "", format = "esm" }: { readonly banner?: string; readonly format?: "esm" | "cjs" } = {},
): Promise<void> {
  const folder = join(dist, to);
  const bundle = await rolldown({
    input: Object.fromEntries(Object.entries(entries).map(([name, file]) => [name, join(dist, file)])),
    platform: "node",
    external: (id, importer = dist) =>
      /^[^./]/.test(id) && importer.startsWith(dist) && !(format === "cjs" && converted.includes(id)),
    plugins: [
      {
        name: "where modules were",
        // Modules find the files beside them at the old path.
        transform(code, id) {
          if (!code.includes("import.meta.url")) return null;
          const path = JSON.stringify(relative(folder, id));
          return code.replaceAll("import.meta.url", `new URL(${path}, import.meta.url).href`);
        },
      },
    ],
  });
  const files = format === "cjs" ? commonJsFiles : {};
  const { output } = await bundle.write({ dir: folder, format, banner, ...files });
  const modules = output.flatMap((file) => (file.type === "chunk" ? file.moduleIds : []));
  copyLicenses(
    modules.filter((id) => !id.startsWith(dist)),
    join(folder, "licenses"),
  );
}

/** Copies the license of each package that one of `modules` belongs to. */
function copyLicenses(modules: readonly string[], to: string): void {
  const packageOf = /^.*node_modules[\\/]((?:@[^\\/]+[\\/])?[^\\/]+)/;
  const found = modules.map((id) => packageOf.exec(id)).filter((match) => match !== null);
  for (const [folder, name] of new Map(found.map((match) => [match[0], match[1]!]))) {
    const license = readdirSync(folder).find((file) => /^licen[cs]e/i.test(file));
    if (license === undefined) throw new Error(`build: ${name} is bundled, but has no license file`);
    cpSync(join(folder, license), join(to, name, license));
  }
}

rmSync(dist, { recursive: true, force: true });
run("tsc", ["-p", "tsconfig.build.json"]);
for (const file of globSync(["proto/**/*.proto", "bench/kafka/*.{sh,xml}", "bench/**/*.java"], {
  cwd: root,
})) {
  const target = join(dist, file);
  mkdirSync(dirname(target), { recursive: true });
  cpSync(join(root, file), target);
}
run(process.execPath, ["scripts/build-console.ts", "dist/console/static"]);
await putTogether("run", { main: "cli/main.js" });
const library = {
  client: "client/index.js",
  streams: "streams/index.js",
  schemas: "registry/index.js",
  connect: "connect/index.js",
  "connect-thread": "connect/real/thread-main.js",
  testing: "testing/index.js",
  testcontainers: "testcontainers/index.js",
};
await putTogether("lib", library, { banner: versionCheck });
const { "connect-thread": _thread, ...entries } = library;
await putTogether("cjs", entries, { banner: versionCheck, format: "cjs" });
