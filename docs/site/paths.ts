// The build's folders, and the place of each file of the repository in the site.
import { existsSync, statSync } from "node:fs";
import { join, posix } from "node:path";
import { fileURLToPath } from "node:url";

export const site: string = fileURLToPath(new URL(".", import.meta.url));
export const root: string = join(site, "../..");
export const output: string = join(site, "dist");
/** The leading dot hides the generated Markdown from the globs of the manual's tests. */
export const staging: string = join(site, ".staging");

export function isImage(path: string): boolean {
  return /\.(svg|png|jpe?g|gif|webp)$/.test(path);
}

export function isFolder(source: string): boolean {
  return statSync(join(root, source), { throwIfNoEntry: false })?.isDirectory() ?? false;
}

/**
 * The repository path that a link in the page `from` leads to, or null if it leads to the same page or to
 * another site. As on GitHub, a folder shows its README.
 */
export function targetOf(href: string, from: string): string | null {
  if (/^([a-z][a-z\d+.-]*:|\/\/|#)/i.test(href)) return null;
  const folder = href.startsWith("/") ? "." : isFolder(from) ? from : posix.dirname(from);
  const path = posix.join(folder, decodeURI(href.replace(/[?#].*/, "")), ".");
  const fronts = ["README.md", "index.md"].map((name) => posix.join(path, name));
  return fronts.find((front) => existsSync(join(root, front))) ?? path;
}

/** The path in the staging folder. Leading dots are replaced, because VitePress skips hidden files. */
export function stagedPathOf(source: string): string {
  const path = source.startsWith("docs/") ? source.slice("docs/".length) : `repository/${source}`;
  const suffix = isFolder(source) ? "/index.md" : source.endsWith(".md") || isImage(source) ? "" : ".md";
  return path.replaceAll("/.", "/dot-") + suffix;
}
