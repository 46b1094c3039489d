// Makes VitePress read Markdown as GitHub does, so that the pages need no syntax for the site's sake.
import { slug } from "github-slugger";
import MarkdownIt, { type Token } from "markdown-it";
import type { MarkdownOptions, MarkdownRenderer } from "vitepress";
import { stagedPathOf, targetOf } from "./paths.ts";

export interface Link {
  /** A path in the repository. */
  readonly target: string;
  readonly label: string;
}

const parser = new MarkdownIt({ html: true });
const { escapeHtml } = parser.utils;
const comment = /<!--[\s\S]*?-->/g;
const htmlLink = /(?<=\s(?:src|href)=")[^"]+/g;
/** Vue would take any other tag, such as the one in `Promise<T>`, for a component. */
const unknownTag = /<(?!\/?(?:a|br|details|img|kbd|p|sub|summary|sup)[\s/>])/g;

function flatten(tokens: readonly Token[]): Token[] {
  return tokens.flatMap((token) => [token, ...(token.children ?? [])]);
}

/** The links and images of the page `source` that lead to other files of the repository. */
export function linksIn(text: string, source: string): Link[] {
  const tokens = flatten(parser.parse(text, {}));
  return tokens.flatMap((token, at) => {
    const hrefs = token.type.startsWith("html_")
      ? (token.content.replace(comment, "").match(htmlLink) ?? [])
      : [token.attrGet("href") ?? token.attrGet("src") ?? []].flat();
    return hrefs
      .flatMap((href) => targetOf(href, source) ?? [])
      .map((target) => {
        const end = tokens.findIndex(({ type }, index) => index > at && type === "link_close");
        const words = token.type === "link_open" ? tokens.slice(at, end) : [];
        return { target, label: words.map(({ content }) => content).join("") };
      });
  });
}

function relink(token: Token, source: string): void {
  const moved = (href: string): string => {
    const target = targetOf(href, source);
    if (target === null) return href;
    // Line anchors such as #L12 exist only on GitHub.
    return `/${stagedPathOf(target)}${target.endsWith(".md") ? href.replace(/^[^#]*/, "") : ""}`;
  };
  for (const pair of token.attrs ?? []) if (["href", "src"].includes(pair[0])) pair[1] = moved(pair[1]);
  if (token.type.startsWith("html_")) token.content = token.content.replace(htmlLink, moved);
}

/** A table row that starts with code defines a setting, metric or error. Its anchor lets the search find it. */
function anchorRows(tokens: readonly Token[]): void {
  const taken = new Set(tokens.map((token) => token.attrGet("id")));
  for (const [at, token] of tokens.entries()) {
    const first = tokens[at + 2]?.children?.[0];
    if (token.type !== "tr_open" || first?.type !== "code_inline") continue;
    const name = first.content.replace(/[^\w.]+/g, "-");
    let id = name;
    for (let count = 1; taken.has(id); count++) id = `${name}-${count}`;
    taken.add(id);
    token.attrSet("id", id);
  }
}

/** Gives each cell its column's heading, for the tables that site.css shows as lists. */
function labelCells(tokens: readonly Token[]): void {
  let labels: string[] = [];
  let column = 0;
  for (const [at, token] of tokens.entries()) {
    if (token.type === "table_open") labels = [];
    if (token.type === "tr_open") column = 0;
    if (token.type === "th_open")
      labels.push(tokens[at + 1]!.children!.map(({ content }) => content).join(""));
    if (token.type === "td_open") token.attrSet("data-label", labels[column++]!);
  }
}

function readLikeGitHub(md: MarkdownRenderer): void {
  // VitePress's block syntax has containers and imports, and takes any line that starts with a tag for HTML.
  md.core.ruler.at("block", ({ src, env, tokens }) => parser.block.parse(src, parser, env, tokens));
  md.core.ruler.push("ottla", ({ tokens, env }) => {
    // The pages of the API reference have no source, and their links are already right.
    const source: string | undefined = env.frontmatter?.source;
    for (const token of flatten(tokens)) {
      if (token.type.startsWith("html_"))
        token.content = token.content.replace(comment, "").replace(unknownTag, "&lt;");
      // The theme styles only fenced code, not indented code.
      if (token.type === "code_block") token.type = "fence";
      if (source !== undefined) relink(token, source);
    }
    if (source === undefined) return;
    anchorRows(tokens);
    labelCells(tokens);
  });
  const { rules } = md.renderer;
  // Vue would evaluate {{ }}.
  for (const type of ["text", "code_inline", "html_block"]) {
    const render = rules[type]!;
    rules[type] = (...args) => render(...args).replaceAll("{", "&#123;");
  }
  const code = rules.code_inline!;
  // The long names of settings and metrics may wrap, or they would squeeze the other columns of a table.
  rules.code_inline = (...args) => code(...args).replace(/[\w.]{14,}?[._](?=\w{2})/g, "$&<wbr>");
  const fence = rules.fence!;
  rules.fence = (tokens, at, ...rest) => {
    const token = tokens[at]!;
    const title = /title="([^"]+)"/.exec(token.info)?.[1];
    // The other words are for the manual's tests. The highlighter has no grammar for PromQL.
    token.info = token.info.split(" ")[0]!.replace("promql", "text");
    const caption = title === undefined ? "" : `<div class="file-name" v-pre>${escapeHtml(title)}</div>`;
    return caption + fence(tokens, at, ...rest);
  };
}

export const markdown: MarkdownOptions = {
  anchor: { slugify: (heading) => slug(heading) },
  attrs: { disable: true },
  // A bare address in the manual is an example, such as that of a local worker.
  linkify: false,
  config: readLikeGitHub,
};
