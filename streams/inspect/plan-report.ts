// shell: says before an application runs which topics and stores it needs, and what a change of its operators
// would do to those that are there.
import type { AdminClient } from "../../client/admin/admin.ts";
import type { StreamsDefinition } from "../dsl/definition.ts";
import { StreamsError } from "../errors.ts";
import { describeOperators } from "../plan/picture.ts";
import { type InternalTopic, outsideTopics, planFor } from "../plan/plan.ts";

export interface PlannedTopic {
  readonly name: string;
  readonly kind: "source" | "result" | "repartition" | "changelog";
  readonly partitions: number;
  /** Why an internal topic is there. */
  readonly reason: string;
  readonly exists: boolean;
}

export interface PlanReport {
  readonly topics: readonly PlannedTopic[];
  readonly tasks: number;
  /** What keeps the application from running. */
  readonly problems: readonly string[];
  /** What is lost when it runs: entries of stores and records in topics that no operator uses. */
  readonly losses: readonly string[];
  /** All of it, for people. */
  readonly text: string;
}

export async function planReport(admin: AdminClient, app: StreamsDefinition): Promise<PlanReport> {
  const found = await admin.listTopics({ internal: true });
  const counts = new Map(found.map(({ name, partitions }) => [name, partitions]));
  const problems: string[] = [];
  let internalTopics: readonly InternalTopic[] = [];
  let tasks = 0;
  try {
    const plan = planFor(app, counts);
    internalTopics = plan.internalTopics;
    tasks = plan.subTopologies.reduce((sum, { partitions }) => sum + partitions, 0);
  } catch (error) {
    if (!(error instanceof StreamsError)) throw error;
    problems.push(error.message);
  }
  const { read, written } = outsideTopics(app);
  const outside = (name: string, kind: "source" | "result"): PlannedTopic => ({
    name,
    kind,
    partitions: counts.get(name) ?? 0,
    reason: "",
    exists: counts.has(name),
  });
  const topics = [
    ...read.map((name) => outside(name, "source")),
    ...written.map((name) => outside(name, "result")),
    ...internalTopics.map((topic) => ({ ...topic, exists: counts.has(topic.name) })),
  ];
  for (const name of written) if (!counts.has(name)) problems.push(`the topic ${name} does not exist`);
  for (const { name, partitions } of internalTopics) {
    const count = counts.get(name) ?? partitions;
    if (count !== partitions) problems.push(`${name} has ${count} partitions, and ${partitions} are needed`);
  }
  const losses = problems.length > 0 ? [] : await findLosses(admin, app.id, internalTopics, counts);
  return { topics, tasks, problems, losses, text: textOf(app, { topics, tasks, problems, losses }) };
}

async function findLosses(
  admin: AdminClient,
  application: string,
  internalTopics: readonly InternalTopic[],
  counts: ReadonlyMap<string, number>,
): Promise<string[]> {
  const offsets = await admin.listGroupOffsets(application);
  if (offsets.length === 0) return [];
  const needed = new Set(internalTopics.map(({ name }) => name));
  const isOwn = (name: string): boolean =>
    name.startsWith(`${application}-`) && /-(repartition|changelog)$/.test(name);
  const unused = [...counts.keys()].filter((name) => isOwn(name) && !needed.has(name));
  const isNew = internalTopics.filter(({ name, kind }) => kind === "changelog" && !counts.has(name));
  return [
    ...unused.map(
      (name) => `no operator uses ${name}: its content is lost, unless an operator gets its old name back`,
    ),
    ...isNew.map(
      ({ name }) => `${name} is new: its store begins empty, though records were processed before`,
    ),
  ];
}

function textOf(
  app: StreamsDefinition,
  { topics, tasks, problems, losses }: Omit<PlanReport, "text">,
): string {
  const width = Math.max(...topics.map(({ name }) => name.length));
  const lines = topics.map(({ name, kind, partitions, reason, exists }) => {
    const state = exists ? "" : kind === "source" || kind === "result" ? ", missing" : ", will be created";
    const why = reason === "" ? "" : `: ${reason}`;
    return `  ${name.padEnd(width)}  ${kind}, ${partitions} partitions${state}${why}`;
  });
  const list = (title: string, texts: readonly string[]): string[] =>
    texts.length === 0 ? [] : ["", title, ...texts.map((text) => `  ${text}`)];
  return [
    describeOperators(app).text.trimEnd(),
    "",
    `topics (${tasks} tasks)`,
    ...lines,
    ...list("it cannot run:", problems),
    ...list("what is lost:", losses),
    "",
  ].join("\n");
}
