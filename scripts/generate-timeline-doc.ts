// Writes the table in docs/operate/timeline.md from the kinds of events. Run it after changing one; a
// test fails until then.
import { readFileSync, writeFileSync } from "node:fs";
import { timelineKinds } from "../services/timeline/timeline-kinds.ts";

/** The rows of the table in docs/operate/timeline.md. */
export function timelineTable(): string {
  const rows = Object.entries(timelineKinds).map(([kind, { by, fields, meaning }]) => {
    const named = fields.map((field) => `\`${field}\``).join(", ");
    return `| \`${kind}\` | ${by} | ${named} | ${meaning} |`;
  });
  return ["| Kind | Recorded by | Fields | Meaning |", "|---|---|---|---|", ...rows].join("\n");
}

if (import.meta.main) {
  const file = new URL("../docs/operate/timeline.md", import.meta.url);
  const text = readFileSync(file, "utf8");
  writeFileSync(file, text.replace(/\| Kind \|[\s\S]*?(?=\n\n|\n$|$)/, timelineTable()));
}
