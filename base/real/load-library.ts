// adapter: loads a library synchronously, at its first use. In the built packages, scripts/build/vendor.ts
// replaces this module with one that bundlers can follow.
import { createRequire } from "node:module";

export const loadLibrary: (name: string) => unknown = createRequire(import.meta.url);
