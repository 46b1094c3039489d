// What the search indexes, and how it ranks. VitePress sends the functions in `options` and `searchOptions` to
// the browser as text, so they cannot use anything else in this file.
import type { DefaultTheme } from "vitepress";

interface Section {
  readonly anchor: string;
  readonly titles: string[];
  text: string;
}

const heading = /^<h(\d) id="([^"]*)"[^>]*>(.*?)<a class="header-anchor".*?<\/h\d>(.*)/s;
const row = /<tr id="([^"]+)">(.*?)<\/td>(.*?)<\/tr>/gs;
/** TypeDoc repeats these headings below every member. */
const boilerplate =
  /^((Type )?Parameters|Returns|Default|Example|\w+ Signature|Overrides|Extend(s|ed by)|Implement(s|ation of))$/;

function textOf(html: string): string {
  return html.replace(/<[^>]*>/g, "").trim();
}

/** One result for each heading, and one for each table row that has an anchor. */
function sectionsOf(file: string, html: string): Section[] {
  const entry = /\.staging\/api\/(ottla(?:\/\w+)??)(?:\/unexported)?\/[\w-]+\/(?!index\.md)[^/]+$/.exec(
    file.replaceAll("\\", "/"),
  )?.[1];
  const sections: Section[] = [];
  // Streams and Connect have pages with the same titles.
  const folder = /(?:guide|operate)[\\/](\w+)[\\/](?!index)[\w-]+\.md$/.exec(file)?.[1];
  const area = entry ?? folder?.replace(/^./, (letter) => letter.toUpperCase());
  let trail = area === undefined ? [] : [{ level: 0, title: area }];
  for (const part of html.split(/(?=<h\d id=)/)) {
    const [, level, anchor, title = "", body = ""] = heading.exec(part) ?? [];
    if (anchor === undefined) continue;
    trail = [
      ...trail.filter((one) => one.level < Number(level)),
      { level: Number(level), title: textOf(title) },
    ];
    const titles = trail.map((one) => one.title);
    const text = textOf(body.replace(row, ""));
    if (entry !== undefined && titles.some((one) => boilerplate.test(one)))
      sections.at(-1)!.text += ` ${text}`;
    else sections.push({ anchor, titles, text });
    for (const [, id, name, rest] of body.matchAll(row))
      sections.push({ anchor: id!, titles: [...titles, textOf(name!)], text: textOf(rest!) });
  }
  return sections;
}

export const search: DefaultTheme.LocalSearchOptions = {
  miniSearch: {
    _splitIntoSections: sectionsOf,
    options: {
      // A name such as min.insync.replicas or UNKNOWN_TOPIC is indexed both whole and by its words.
      tokenize: (text) =>
        (text.replace(/&#?\w+;/g, " ").match(/[\p{L}\p{N}]+(?:[._][\p{L}\p{N}]+)*/gu) ?? []).flatMap(
          (name) => [...new Set([name, ...name.split(/[._]/)])],
        ),
      // A plural is also indexed as its singular, except in names such as createTopics.
      processTerm: (term) =>
        [...new Set([term, term.replace(/(?<=^[A-Z]*[a-z]*[^s])s$/, "")])].map((one) => one.toLowerCase()),
    },
    searchOptions: {
      processTerm: (term) => term.toLowerCase(),
      combineWith: "AND",
      fuzzy: (term) => (term.length > 4 ? 0.2 : false),
      // Even with the boost below, a near miss must not displace an exact match.
      weights: { fuzzy: 0.02, prefix: 0.1 },
      boostDocument: (id: string, term: string, stored) => {
        const isMinor = /\/api\/ottla\/kafkajs\/|\/unexported\/|\/CHANGELOG|\/internals\//.test(id);
        if (isMinor) return 0.25;
        // A search for "ACLs" should find the guide before `ottla acl`.
        if (id.includes("/reference/cli/")) return 0.5;
        // The reference has many short sections, which would otherwise displace the guides.
        const weight = id.includes("/api/ottla/") ? 0.5 : 1;
        // A page that is named after the term comes first, and its top before its sections.
        const page = /([\w-]+?)s?(\.html|\/)#/.exec(id)?.[1]?.toLowerCase();
        const depth = (stored!.titles as string[]).length;
        return page === term.replace(/s$/, "") ? weight * Math.max(1, 30 / 5 ** depth) : weight;
      },
    },
  },
};
