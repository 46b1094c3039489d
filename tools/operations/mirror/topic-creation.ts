// shell: creates copies at the target. When `recover` replaces a topic, the new one gets the old one's
// replication factor and own settings. They wait in a note, because a running mirror may create it first.
import { describeTopics } from "../../../client/admin/topic-calls.ts";
import type { BrokerError } from "../../../proto/errors.ts";
import { CopyTiering } from "./copy-tiering.ts";
import type { MirrorEnds } from "./ends.ts";
import { alterMirrors, describeMirrors, type MirrorChange, tryAlterMirrors } from "./mirror-calls.ts";
import type { Selection } from "./selection.ts";
import { newMirror, type Survey, type SurveyedTopic } from "./survey.ts";
import { copiedSettings, readSettings, settingChanges } from "./topic-settings.ts";

interface Layout {
  readonly replicationFactor: number;
  readonly configs: readonly (readonly [name: string, value: string])[];
}

const notePrefix = "layout ";

function noteKey({ name, source }: SurveyedTopic): string {
  return `${notePrefix}${source!.topicId} ${name}`;
}

/** Must be called before the target's topic is deleted. */
export async function keepLayout(
  ends: MirrorEnds,
  topic: SurveyedTopic,
  selection: Selection,
): Promise<void> {
  const { target } = ends;
  const present = (await readSettings(target, [topic.name])).get(topic.name)!;
  if (present instanceof Error) throw present;
  const [described] = await describeTopics(target, [topic.name]);
  const own = [...present.values].filter(
    ([name]) => present.own.has(name) && !name.endsWith(".throttled.replicas"),
  );
  const { values } = copiedSettings(topic.settings!, selection, ends.whyNotSetting);
  const layout: Layout = {
    // A partition that is being reassigned has more.
    replicationFactor: Math.min(...described!.partitions.map(({ replicas }) => replicas.length)),
    configs: [...new Map([...own, ...settingChanges({ values, own: new Set() }, present)])],
  };
  await alterMirrors(target, [], [{ key: noteKey(topic), value: JSON.stringify(layout) }]);
}

/** Returns the errors of single topics, by name. */
export async function createCopies(
  ends: MirrorEnds,
  topics: readonly SurveyedTopic[],
  survey: Survey,
  selection: Selection,
): Promise<Map<string, BrokerError>> {
  if (topics.length === 0) return new Map();
  const { notes, nowMs } = await describeMirrors(ends.target, notePrefix);
  const sources = topics.map(({ settings }) => settings);
  const tiering = await CopyTiering.of(ends.target, sources, selection);
  const creations = topics.map((topic): MirrorChange => {
    const kept: Partial<Layout> = JSON.parse(notes.get(noteKey(topic)) ?? "{}");
    const configs = kept.configs ?? [
      ...settingChanges(copiedSettings(topic.settings!, selection, ends.whyNotSetting)),
      ...tiering.changes(topic.settings!),
    ];
    return {
      name: topic.name,
      mirror: newMirror(topic, { ...survey, mirrors: { ...survey.mirrors, nowMs } }),
      numPartitions: topic.source!.partitions,
      replicationFactor: kept.replicationFactor ?? selection.replicationFactor,
      configs: configs.map(([name, value]) => ({ name, value })),
    };
  });
  const errors = await tryAlterMirrors(ends.target, creations);
  const used = topics.filter((one) => notes.has(noteKey(one)) && !errors.has(one.name));
  await alterMirrors(
    ends.target,
    [],
    used.map((one) => ({ key: noteKey(one), value: null })),
  );
  return errors;
}
