// shell: the note in which a mirror process reports, and leaves its selection for `promote` and `recover`.
import { murmur2 } from "../../../client/producer/accumulator.ts";
import { type ProcessReport, processNotePrefix, processReports } from "../../../proto/mirror.ts";
import type { MirrorNote, Mirrors } from "./mirror-calls.ts";
import { everything, type Selection, topicFilter } from "./selection.ts";
import type { Survey, SurveyedTopic } from "./survey.ts";

export interface StoredReport extends ProcessReport {
  readonly selection: Selection;
}

const notesMax = 100;
const textsMax = 8;
const textLengthMax = 600;

/** Newest first. */
function storedReports({ notes }: Mirrors): StoredReport[] {
  return (processReports(notes, 0) as StoredReport[]).sort((one, other) => other.reportedMs - one.reportedMs);
}

/** Processes that copy different topics have different notes, without needing a name. */
function keyOf({ sourceClusterId, selection: { topics, excludeTopics } }: StoredReport): string {
  const hash = murmur2(new TextEncoder().encode(JSON.stringify([topics, excludeTopics]))) >>> 0;
  return `${processNotePrefix}${sourceClusterId} ${hash.toString(36)}`;
}

/** Also removes the oldest notes if there are many. */
export function notesFor(report: StoredReport, mirrors: Mirrors): MirrorNote[] {
  const shortened = (texts: readonly string[]): string[] => [
    ...texts.slice(0, textsMax).map((text) => text.slice(0, textLengthMax)),
    ...(texts.length > textsMax ? [`the mirror's log has ${texts.length - textsMax} more`] : []),
  ];
  const value = JSON.stringify({
    ...report,
    problems: shortened(report.problems),
    notes: shortened(report.notes),
  });
  const oldest = storedReports(mirrors).slice(notesMax);
  return [...oldest.map((one) => ({ key: keyOf(one), value: null })), { key: keyOf(report), value }];
}

/** Groups topics by the selection of the process that copied them last. */
export function bySelection(
  survey: Survey,
  topics: readonly SurveyedTopic[],
): Map<Selection, SurveyedTopic[]> {
  const known = storedReports(survey.mirrors)
    .filter(({ sourceClusterId }) => sourceClusterId === survey.source.clusterId)
    .map(({ selection }) => ({ selection, has: topicFilter(selection) }));
  const unknown = { ...everything, acls: false };
  return Map.groupBy(topics, ({ name }) => known.find(({ has }) => has(name))?.selection ?? unknown);
}
