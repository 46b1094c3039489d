// test: the reference of Connect's options is up to date and complete.
import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { knownConnectors } from "../../../connect/connectors/known-connectors.ts";
import { connectorsDoc, connectorsDocUrl } from "../../../scripts/generate-connectors-doc.ts";

const page = readFileSync(connectorsDocUrl, "utf8");

/** The section with this anchor, and those that it links to. */
function sectionsFrom(anchor: string): string {
  const sections = page.split(/^#+ /m);
  const own = sections.find((text) => text.toLowerCase().replaceAll(" ", "-").startsWith(`${anchor}\n`))!;
  return own + [...own.matchAll(/\]\(#(.+?)\)/g)].map(([, linked]) => sectionsFrom(linked!)).join("");
}

it("lists the options that the code declares", () => {
  expect(page, "run: node scripts/generate-connectors-doc.ts").toBe(connectorsDoc());
});

it.for(knownConnectors.all)("has a row for each working option of $name", ({ name, connector }) => {
  const rows = [...sectionsFrom(name).matchAll(/^\| `(.+?)`/gm)].map(([, option]) => option);
  const working = Object.entries(connector.options).filter(([, option]) => !option.unimplemented);
  expect(new Set(rows)).toEqual(new Set(working.map(([option]) => option)));
});
