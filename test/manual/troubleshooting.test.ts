// test: every message that the troubleshooting page quotes is still in the source. The page quotes messages
// in the first column of its tables, and writes … for the parts that vary.
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { root } from "../package/installed-project.ts";

const folders = "{base,bin,client,cluster,connect,proto,services,streams,testing,tools}";
const sources = globSync([`${folders}/**/*.{ts,mjs}`, "scripts/build.ts"], {
  cwd: root,
  exclude: ["**/*.test.ts", "proto/*/generated/**"],
}).map((path) => withoutLayout(readFileSync(join(root, path), "utf8")));

/** Removes comments, and joins strings that were split to fit the line length. */
function withoutLayout(source: string): string {
  return source.replace(/^ *(\/\/|\/?\*).*$/gm, "").replace(/["`] \+\s+["`]/g, "");
}

/** True if one file contains all the fixed parts of the message. */
function isInSource(message: string): boolean {
  const parts = message.split("…").map((part) => part.trim());
  return sources.some((source) => parts.every((part) => source.includes(part)));
}

it("the troubleshooting page quotes only messages that exist", () => {
  const page = readFileSync(join(root, "docs/guide/troubleshooting.md"), "utf8");
  const cells = page.match(/^\| [^|]+/gm) ?? [];
  const messages = cells.flatMap((cell) => [...cell.matchAll(/`([^`]+)`/g)].map(([, message]) => message!));
  expect(messages.length).toBeGreaterThan(40);
  expect(messages.filter((message) => !isInSource(message))).toEqual([]);
});

it("notices a message that does not exist", () => {
  expect(isInSource("ottla needs Node 24 or newer … and a working teapot")).toBe(false);
});
