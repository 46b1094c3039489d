// Derives the manual's sidebar from docs/index.md: its headings are the groups, and its links the entries.
import { posix } from "node:path";
import type { DefaultTheme } from "vitepress";
import { linksIn } from "./markdown.ts";
import type { Page } from "./pages.ts";
import { stagedPathOf } from "./paths.ts";

type Item = DefaultTheme.SidebarItem;
const index = "docs/index.md";

/**
 * A page that the index does not name goes below the index page of its folder, or else below the first page
 * that links to it. Throws if no page does.
 */
export function sidebarOf(pages: ReadonlyMap<string, Page>): Item[] {
  const placed = new Map<string, Item>();
  const place = (source: string, label: string, parent: Item): void => {
    if (placed.has(source) || !source.endsWith(".md")) return;
    // The theme inserts labels as HTML.
    const item = {
      text: label.replaceAll("<", "&lt;"),
      link: `/${stagedPathOf(source)}`.replace(/\/index\.md$/, "/"),
    };
    placed.set(source, item);
    parent.items = [...(parent.items ?? []), item];
    parent.collapsed ??= true;
  };

  const [introduction = "", ...sections] = pages.get(index)!.text.split(/^## /m);
  const start: Item = { text: "Start here", collapsed: false };
  place(index, "Contents", start);
  for (const { target, label } of linksIn(introduction, index))
    place(target, label.charAt(0).toUpperCase() + label.slice(1), start);
  const groups = sections.map((section) => {
    const group: Item = { text: section.split("\n", 1)[0]! };
    for (const { target, label } of linksIn(section, index)) place(target, label, group);
    return group;
  });

  const placeLinked = (source: string, folder: string): void => {
    for (const { target } of pages.get(source)!.links) {
      if (!target.startsWith(`${folder}/`) || !pages.has(target)) continue;
      const parent = placed.get(`${posix.dirname(target)}/index.md`) ?? placed.get(source)!;
      place(target, pages.get(target)!.title, parent);
    }
  };
  // The index pages go first, because they list their folders in reading order.
  for (const source of placed.keys())
    if (source.endsWith("/index.md")) placeLinked(source, posix.dirname(source));
  for (const source of placed.keys()) placeLinked(source, "docs");

  const lost = [...pages.keys()].filter((source) => /^docs\/.*\.md$/.test(source) && !placed.has(source));
  if (lost.length > 0) throw new Error(`No page links to ${lost.join(", ")}. Add a link to ${index}.`);
  return [start, ...groups];
}
