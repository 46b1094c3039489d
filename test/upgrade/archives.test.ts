// test: the manual's table of stored data, the archives here and the records in test/releases name the same
// releases.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { commitOf, dataSets } from "./archives.ts";

const manual = readFileSync(join(import.meta.dirname, "../../docs/operate/upgrade.md"), "utf8");
const rows = [...manual.matchAll(/^\| [\d.]+ \| ([0-9a-f]{7,}) \| \d+ \| (.+) \|$/gm)].flatMap(
  ([, commit, names]) => names!.match(/\w+-\d+/g)!.map((dataSet) => ({ dataSet, commit: commit! })),
);

it("has each data set of docs/operate/upgrade.md, written by the commit that the page names", () => {
  const named = rows.map(({ dataSet, commit }) => [dataSet, expect.stringMatching(`^${commit}`)]);
  const found = dataSets().map((dataSet) => [dataSet, commitOf(dataSet)]);
  expect(Object.fromEntries(found)).toEqual(Object.fromEntries(named));
});

it("has data of every release, and of no other commit", () => {
  const releases = readdirSync(join(import.meta.dirname, "../releases"), { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => name);
  expect(new Set(rows.map(({ commit }) => commit))).toEqual(new Set(releases));
});

it("has each kind of data from every release since the first that stored it", () => {
  const commits = [...new Set(rows.map(({ commit }) => commit))];
  for (const [kind, ofKind] of Map.groupBy(rows, ({ dataSet }) => dataSet.split("-")[0]))
    expect(
      ofKind.map(({ commit }) => commit),
      kind,
    ).toEqual(commits.slice(commits.indexOf(ofKind[0]!.commit)));
});
