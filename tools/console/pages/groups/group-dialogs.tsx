// The dialogs that reset a group's offsets and delete a group.
import { type ReactNode, useEffect, useState } from "react";
import { deleteGroupCommand, type ResetChoice, resetCommand } from "../../commands/groups.ts";
import type { GroupDetail } from "../../server/groups/group-state.ts";
import type { ResetPlan } from "../../server/groups/reset.ts";
import type { Problem } from "../../server/problem.ts";
import { api, asProblem, json } from "../api/client.ts";
import { Preview } from "../topics/preview.tsx";
import { thenGo } from "../topics/topic-dialogs.tsx";
import { ActionDialog } from "../ui/action.tsx";
import { count, counted } from "../ui/amounts.ts";
import { Field, Input, Select } from "../ui/controls.tsx";
import { Facts, Notice } from "../ui/layout.tsx";
import { Loading, ProblemNotice } from "../ui/loaded.tsx";
import { TimeInput } from "../ui/time-input.tsx";

const targets: Readonly<Record<ResetChoice["to"], string>> = {
  earliest: "The oldest record",
  latest: "The end",
  time: "A point in time",
  duration: "Some time ago",
  offset: "An offset",
  shift: "Forward or back",
  current: "The committed offset",
  file: "A list of offsets",
};
/** The label and an example of the value that a target needs. */
const values: Partial<Record<ResetChoice["to"], readonly [string, string]>> = {
  time: ["Time", ""],
  duration: ["Duration", "1h30m"],
  offset: ["Offset", "1000"],
  shift: ["Offsets to move (negative goes back)", "-100"],
  file: ["Lines of topic,partition,offset", "orders,0,1000"],
};
const typingPauseMs = 250;

function StopMembers({ members }: { members: number }): ReactNode {
  return (
    <Notice tone="warning" title={`The group has ${counted(members, "member")}.`}>
      Stop its consumers first.
    </Notice>
  );
}

/** Not polled: a preview must not change between reading it and confirming it. */
function usePreview(choice: ResetChoice | null, attempt: number): ResetPlan | Problem | null {
  const key = JSON.stringify([choice, attempt]);
  const [response, setResponse] = useState<{ key: string; outcome: ResetPlan | Problem } | null>(null);
  // biome-ignore lint/correctness/useExhaustiveDependencies: `key` holds the choice.
  useEffect(() => {
    let isCurrent = true;
    const timer = setTimeout(async () => {
      const outcome = choice && (await json(api.read.groups.reset.$post({ json: choice })).catch(asProblem));
      if (isCurrent && outcome) setResponse({ key, outcome });
    }, typingPauseMs);
    return () => {
      isCurrent = false;
      clearTimeout(timer);
      setResponse(null);
    };
  }, [key]);
  return response?.key === key ? response.outcome : null;
}

export function ResetOffsets(props: { group: GroupDetail }): ReactNode {
  const { groupId: group, topics, members } = props.group;
  const [choice, setChoice] = useState<ResetChoice>({
    group,
    topic: "",
    partitions: "",
    to: "earliest",
    value: "",
  });
  const [attempt, setAttempt] = useState(0);
  const isComplete = values[choice.to] === undefined || choice.value !== "";
  const preview = usePreview(isComplete && !members ? choice : null, attempt);
  const plan = preview && "rows" in preview ? preview : null;
  const changes = plan?.rows.filter((row) => row.new !== null).length ?? 0;
  const moved = (sign: number): number =>
    plan?.rows.reduce((sum, { difference }) => sum + Math.max(0, sign * (difference ?? 0)), 0) ?? 0;
  const run = async (): Promise<string> => {
    const rows = plan!.rows.map((row) => ({ topic: row.topic, partition: row.partition, new: row.new }));
    await api.groups.reset.$post({ json: { group, basis: plan!.basis, rows } }).catch((error: unknown) => {
      setAttempt(attempt + 1);
      throw error;
    });
    return `Reset ${counted(changes, "offset")} of ${group}.`;
  };
  return (
    <ActionDialog
      title={`Reset the offsets of ${group}`}
      verb="Reset"
      isDestructive
      isWide
      isReady={changes > 0}
      command={isComplete ? resetCommand(choice) : null}
      run={run}
    >
      <ResetFields choice={choice} topics={topics} onChange={(some) => setChoice({ ...choice, ...some })} />
      {members ? <StopMembers members={members} /> : isComplete && preview === null && <Loading />}
      {preview && "kind" in preview && <ProblemNotice problem={preview} />}
      {plan && (
        <>
          {plan.warning && <Notice tone="warning">{plan.warning}.</Notice>}
          <Notice tone={moved(1) > 0 ? "warning" : "info"}>
            The group will {!props.group.delivery && `read up to ${counted(moved(-1), "record")} again and `}
            skip {moved(1) > 0 ? `up to ${count(moved(1))}` : "none"}
            {plan.rows.some(({ now }) => now === null) && ", not counting partitions without a commit"}.
          </Notice>
          <Preview
            titles={[
              "Partition",
              "Now",
              "New",
              "Change",
              ...(plan.rows.some(({ note }) => note) ? ["Note"] : []),
            ]}
            rows={plan.rows.map(({ topic, partition, now, new: next, difference, note }) => [
              `${topic}:${partition}`,
              count(now),
              count(next),
              ((difference ?? 0) > 0 ? "+" : "") + count(difference),
              note,
            ])}
          />
        </>
      )}
    </ActionDialog>
  );
}

interface ResetFieldsProps {
  readonly choice: ResetChoice;
  readonly topics: readonly string[];
  readonly onChange: (some: Partial<ResetChoice>) => void;
}

function ResetFields({
  choice: { to, topic, partitions, value },
  topics,
  onChange,
}: ResetFieldsProps): ReactNode {
  const [label, placeholder] = values[to] ?? [];
  return (
    <>
      <div className="fields">
        <Field label="Move to">
          <Select options={targets} value={to} onChange={(to) => onChange({ to, value: "" })} />
        </Field>
        {to !== "file" && (
          <Field label="Topic">
            <Input
              list="group-topics"
              placeholder="All with offsets"
              value={topic}
              onChange={(topic) => onChange({ topic: topic.trim() })}
            />
          </Field>
        )}
        {to !== "file" && topic !== "" && (
          <Field label="Partitions">
            <Input
              placeholder="All, or 0,2"
              value={partitions}
              onChange={(text) => onChange({ partitions: text.replaceAll(" ", "") })}
            />
          </Field>
        )}
      </div>
      <datalist id="group-topics">
        {topics.map((name) => (
          <option key={name} value={name} />
        ))}
      </datalist>
      {label && (
        <Field label={label}>
          {to === "file" ? (
            <textarea
              rows={4}
              {...{ placeholder, value }}
              onChange={({ target }) => onChange({ value: target.value })}
            />
          ) : to === "time" ? (
            <TimeInput value={value} onChange={(text) => onChange({ value: text.trimStart() })} />
          ) : (
            <Input {...{ placeholder, value }} onChange={(text) => onChange({ value: text.trim() })} />
          )}
        </Field>
      )}
    </>
  );
}

export function DeleteGroup({ group }: { group: GroupDetail }): ReactNode {
  const { groupId, members, partitions, topics, problem } = group;
  const run = async (): Promise<string> => {
    await thenGo(api.groups.delete.$post({ json: { group: groupId } }), "groups");
    return `Deleted group ${groupId}.`;
  };
  const offsets = partitions.filter(({ committed }) => committed !== null).length;
  return (
    <ActionDialog
      title={`Delete ${groupId}?`}
      verb="Delete"
      isDestructive
      isReady={!members}
      command={deleteGroupCommand(groupId)}
      run={run}
    >
      <p>
        This permanently deletes the group and its committed offsets. Consumers that join it later start as a
        new group would, so they may skip records or read them again. Offsets in topics that the console's
        login may not see are deleted too, but are not counted here.
      </p>
      <Facts
        facts={{
          "Committed offsets": count(problem ? null : offsets),
          Topics: count(problem ? null : topics.length),
        }}
      />
      {members ? <StopMembers members={members} /> : null}
    </ActionDialog>
  );
}
