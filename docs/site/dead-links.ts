// Checks the links of the built site. VitePress's own check leaves out anchors, images and the sidebar.

/** `files` has every file of the site by its path, with the text of those that are HTML. */
export function deadLinks(files: ReadonlyMap<string, string>, base: string): string[] {
  const origin = "http://site.invalid";
  const problemOf = (page: string, tag: string, href: string): string | null => {
    const url = new URL(href, origin + base + page);
    if (url.origin !== origin) return tag === "a" || url.protocol === "data:" ? null : "is on another host";
    const path = decodeURIComponent(url.pathname).replace(/\/$/, "/index.html");
    const html = path.startsWith(base) ? files.get(path.slice(base.length)) : undefined;
    if (html === undefined) return "does not exist";
    const id = decodeURIComponent(url.hash.slice(1));
    return id === "" || html.includes(` id="${id}"`) ? null : "has no such anchor";
  };
  return [...files].flatMap(([page, html]) =>
    [...html.matchAll(/<(\w+)[^<>]*? (?:href|src)="([^"]*)"/g)].flatMap(([, tag, href]) => {
      const problem = problemOf(page, tag!, href!);
      return problem === null ? [] : `${page}: ${href} ${problem}`;
    }),
  );
}
