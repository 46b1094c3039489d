// Builds the console's pages into the folder that its argument names. All files are in that one folder
// and refer to each other by relative URLs, so the console also works under a path prefix.
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "vite";

// Test runners set "test", which would select React's slow development build.
process.env.NODE_ENV = "production";

await build({
  configFile: false,
  root: fileURLToPath(new URL("../tools/console/pages", import.meta.url)),
  base: "./",
  logLevel: "error",
  publicDir: false,
  build: {
    outDir: resolve(process.argv[2]!),
    emptyOutDir: true,
    assetsDir: "",
    // The content security policy allows no data: URLs.
    assetsInlineLimit: 0,
    modulePreload: false,
    cssTarget: ["chrome123", "firefox120", "safari17.5"],
    license: { fileName: "licenses.txt" },
  },
});
