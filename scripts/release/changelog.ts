// Begins and dates the sections of CHANGELOG.md. The date is a paragraph, so that anchors never change.

const unreleased = "Not released yet.";

interface Section {
  readonly name: string;
  readonly isReleased: boolean;
  readonly notes: string;
}

/** 0.6.0 and its prereleases share the section "0.6", while 0.6.1 has its own. */
function sectionName(version: string): string {
  return version.replace(/-.*/, "").replace(/\.0$/, "");
}

function newestSection(changelog: string): Section {
  const text = changelog.split(/^## /m)[1] ?? "";
  const match = /^(\S+)\s+(Not released yet\.|Released on \d{4}-\d\d-\d\d\.)(.*)$/s.exec(text);
  if (match === null)
    throw new Error(
      `CHANGELOG.md: begin the first section with "${unreleased}" or "Released on YYYY-MM-DD."`,
    );
  return { name: match[1]!, isReleased: match[2] !== unreleased, notes: match[3]!.trim() };
}

/** Adds an empty section for `version`, unless it has been begun already. */
export function withSection(changelog: string, version: string): string {
  const name = sectionName(version);
  const newest = newestSection(changelog);
  if (newest.name === name && !newest.isReleased) return changelog;
  if (name.localeCompare(newest.name, "en", { numeric: true }) <= 0)
    throw new Error(`cannot begin ${version}: CHANGELOG.md is at ${newest.name}; choose a higher version`);
  return changelog.replace(/^## /m, `## ${name}\n\n${unreleased}\n\n## `);
}

/** Dates the section of `version`. An existing date stays, and a prerelease gets none. */
export function withDate(changelog: string, version: string, date: string): string {
  const name = sectionName(version);
  const newest = newestSection(changelog);
  if (newest.name !== name)
    throw new Error(
      `the first section of CHANGELOG.md is ${newest.name}, not ${name}; ` +
        `for a new version, run "npm run release -- ${version} --begin" and describe its changes`,
    );
  if (newest.notes === "") throw new Error(`section ${name} of CHANGELOG.md is empty; describe the changes`);
  const isPrerelease = version.includes("-");
  if (isPrerelease && newest.isReleased)
    throw new Error(`${version} precedes ${name}, which has a date in CHANGELOG.md; choose a higher version`);
  return isPrerelease || newest.isReleased
    ? changelog
    : changelog.replace(unreleased, `Released on ${date}.`);
}
