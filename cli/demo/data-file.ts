// adapter: finds the sample files in data/. The built package is one folder deeper than the sources.
import { fileURLToPath } from "node:url";

const dataFolder = import.meta.url.endsWith(".ts") ? "../../data/" : "../../../data/";

export function dataFile(name: string): string {
  return fileURLToPath(new URL(`${dataFolder}${name}`, import.meta.url));
}
