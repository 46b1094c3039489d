// test: how releases, prereleases and patches change the changelog.
import { expect, it } from "vitest";
import { withDate, withSection } from "./changelog.ts";

const open = "# Changelog\n\n## 0.9\n\nNot released yet.\n\n- New.\n\n## 0.8\n\nReleased on 2020-01-01.\n";
const dated = open.replace("Not released yet.", "Released on 2020-02-02.");

it("dates a release once, and a prerelease never", () => {
  expect(withDate(open, "0.9.0", "2020-02-02")).toBe(dated);
  expect(withDate(dated, "0.9.0", "2020-03-03")).toBe(dated);
  expect(withDate(open, "0.9.0-rc.0", "2020-02-02")).toBe(open);
});

it.each([
  ["0.9.1", "0.9.1"],
  ["0.10.0", "0.10"],
  ["1.0.0-beta.1", "1.0"],
])("begins %s once, as section %s", (version, name) => {
  const begun = withSection(dated, version);
  expect(begun).toBe(dated.replace("## 0.9", `## ${name}\n\nNot released yet.\n\n## 0.9`));
  expect(withSection(begun, version)).toBe(begun);
});

it.each(["0.9.0", "0.8.1"])("does not begin %s after 0.9", (version) => {
  expect(() => withSection(dated, version)).toThrow("choose a higher version");
});

it.each([
  ["0.8.0", "is 0.9, not 0.8", open],
  ["0.9.1", "is 0.9, not 0.9.1", dated],
  ["0.9.0-rc.1", "has a date", dated],
  ["0.9.0", "is empty", open.replace("- New.", "")],
  ["0.9.0", "begin the first section with", open.replace("Not released yet.", "")],
])("does not release %s: %s", (version, message, changelog) => {
  expect(() => withDate(changelog, version, "2020-02-02")).toThrow(message);
});
