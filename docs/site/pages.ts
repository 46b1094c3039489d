// Collects the pages of docs/ and everything that they link to. A linked source file or folder becomes a page
// too, so the site needs no link to a hosted repository.
import { cpSync, existsSync, globSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, extname, join } from "node:path";
import { type Link, linksIn } from "./markdown.ts";
import { isFolder, isImage, root, stagedPathOf, staging } from "./paths.ts";

export interface Page {
  readonly title: string;
  readonly text: string;
  readonly links: readonly Link[];
}

/** The pages by their path in the repository. Throws if one links to a file that is not there. */
export function readPages(): Map<string, Page> {
  const manual = globSync("docs/**/*.md", { cwd: root, exclude: ["docs/site"] });
  const sources = new Set(manual.map((path) => path.replaceAll("\\", "/")).sort());
  const pages = new Map<string, Page>();
  const dead: string[] = [];
  for (const source of sources) {
    const text = markdownOf(source);
    const links = linksIn(text, source);
    pages.set(source, { title: /^# (.*)/m.exec(text)?.[1]?.replaceAll("`", "") ?? source, text, links });
    for (const { target } of links) {
      if (target.startsWith("..") || !existsSync(join(root, target)))
        dead.push(`${source} links to ${target}, which is not in the repository`);
      else if (!isImage(target)) sources.add(target);
    }
  }
  if (dead.length > 0) throw new Error(`Fix these dead links:\n${dead.join("\n")}`);
  return pages;
}

export function stagePages(pages: ReadonlyMap<string, Page>): void {
  for (const [source, { text, links }] of pages) {
    const file = join(staging, stagedPathOf(source));
    const frontmatter = { source, search: source.endsWith(".md") };
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, `---\n${JSON.stringify(frontmatter)}\n---\n${text}`);
    for (const { target } of links)
      if (isImage(target)) cpSync(join(root, target), join(staging, "public", stagedPathOf(target)));
  }
}

function markdownOf(source: string): string {
  if (isFolder(source)) return listingOf(source);
  const text = readFileSync(join(root, source), "utf8");
  if (source.endsWith(".md")) return text;
  const fence = "`".repeat(Math.max(2, ...(text.match(/`+/g) ?? []).map((run) => run.length)) + 1);
  return `# \`${source}\`\n\n${fence}${extname(source).slice(1)}\n${text.trimEnd()}\n${fence}\n`;
}

/** Only the files of examples are linked, or a link to `cluster/` would publish all of its source. */
function listingOf(folder: string): string {
  const items = readdirSync(join(root, folder))
    .filter((name) => !/^(\.|node_modules$|dist$)/.test(name))
    .map((name) => (isFolder(`${folder}/${name}`) ? `${name}/` : name))
    .map((name) => (folder.startsWith("examples") ? `- [\`${name}\`](<${name}>)` : `- \`${name}\``));
  return `# \`${folder}/\`\n\nThis folder of the repository contains:\n\n${items.join("\n")}\n`;
}
