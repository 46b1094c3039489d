// test: the table of event kinds in docs/operate/timeline.md is up to date.
import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { timelineTable } from "../../scripts/generate-timeline-doc.ts";
import { timelineKinds } from "./timeline-kinds.ts";

const page = readFileSync(new URL("../../docs/operate/timeline.md", import.meta.url), "utf8");

describe("docs/operate/timeline.md", () => {
  it("has every kind of event", () => {
    expect(page).toContain(`\n${timelineTable()}\n`);
  });

  it("has no other kinds", () => {
    const section = page.slice(page.indexOf("## Kinds"));
    const named = [...section.matchAll(/^\| `([a-z-]+)` \|/gm)].map(([, kind]) => kind);
    expect(named).toEqual(Object.keys(timelineKinds));
  });
});
