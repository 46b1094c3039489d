// Writes the files behind the entry point `/kafkajs`, which make it look like the CommonJS package that it
// replaces: `require` and the default import both return one plain object, whose properties tests can stub.
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "./bundle.ts";

/** The packages ship this file unchanged, so they need its license. */
export const kafkajsDeclarations: string = join(root, "node_modules/kafkajs/types/index.d.ts");

/** `built` has the paths in `dist` of the bundles of client/kafkajs/index.ts. */
export function writeKafkajsEntry(dist: string, built: { esm: string; cjs: string }): void {
  const files = {
    "kafkajs.js": `import * as api from "./${built.esm}";
export * from "./${built.esm}";
const kafkajs = { ...api };
export { kafkajs as default, kafkajs as "module.exports" };
`,
    "kafkajs.cjs": `module.exports = { ...require("./${built.cjs}") };\n`,
    "kafkajs.d.ts": 'export * from "./kafkajs.cjs";\nexport * as default from "./kafkajs.cjs";\n',
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(dist, name), text);
  copyFileSync(kafkajsDeclarations, join(dist, "kafkajs.d.cts"));
}
