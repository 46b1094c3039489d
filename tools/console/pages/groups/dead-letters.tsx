// The Group page's list of dead letters, and the dialog that sends them back.
import { type ReactNode, useId, useState } from "react";
import { redriveCommand } from "../../commands/groups.ts";
import type { LetterList, ListedLetter } from "../../server/groups/dead-letters.ts";
import type { Reading } from "../../server/source.ts";
import type { LetterCount } from "../../server/topics/client-types.ts";
import { api, asProblem, json } from "../api/client.ts";
import { type Polled, usePolled } from "../api/polling.ts";
import { ActionDialog, useDialog } from "../ui/action.tsx";
import { count, counted, moment, momentWidth } from "../ui/amounts.ts";
import { Button, Check } from "../ui/controls.tsx";
import { Card, Facts, Notice } from "../ui/layout.tsx";
import { TopicLink } from "../ui/links.tsx";
import { Loading, ProblemNotice } from "../ui/loaded.tsx";
import { type Column, numberColumn, Table } from "../ui/table.tsx";
import { Text } from "../ui/text.tsx";
import { href } from "../ui/view.ts";

export type PolledLetters = Polled<Reading<LetterList>>;

function amountOf({ count: letters, isPartial, problem }: LetterCount): string {
  if (problem !== null) return `unknown (${problem})`;
  return `${isPartial ? "at least " : ""}${count(letters)} not sent back`;
}

const nameOf = ({ topic, partition, offset }: ListedLetter["at"]): string =>
  `${topic}-${partition}, offset ${offset}`;

function recordLink(place: ListedLetter["at"], text = nameOf(place)): ReactNode {
  const { topic: name, partition, offset } = place;
  return (
    <a href={href("topic", { name, from: "offset", at: `${offset}`, partitions: `${partition}` })}>{text}</a>
  );
}

const errorOf = ({ errorClass, message }: ListedLetter): string =>
  [errorClass, message].filter(Boolean).join(": ") || "–";

const columns: Column<ListedLetter>[] = [
  {
    title: "Time",
    width: momentWidth,
    isMinor: true,
    cell: ({ at, timestamp }) => recordLink(at, moment(timestamp)),
  },
  { title: "Origin", width: 220, isMinor: true, cell: ({ origin }) => recordLink(origin) },
  { ...numberColumn("Attempts", ({ attempts }) => attempts), width: 90, isMinor: true },
  { title: "Error", minWidth: 240, cell: (letter) => <Text>{errorOf(letter)}</Text>, sortBy: errorOf },
];

/** Narrow windows have only the error's column. */
function letterFacts(letter: ListedLetter): ReactNode {
  const facts = {
    Time: moment(letter.timestamp),
    Letter: recordLink(letter.at),
    Origin: recordLink(letter.origin),
    Attempts: count(letter.attempts),
    Error: <Text isMultiline>{errorOf(letter)}</Text>,
  };
  return <Facts facts={facts} />;
}

export function DeadLetters({ group, letters }: { group: string; letters: PolledLetters }): ReactNode {
  const [dialog, open] = useDialog();
  const problem = letters.error ?? letters.data?.problem;
  const list = letters.error === null ? letters.data?.data : undefined;
  return (
    <>
      {problem && <Notice tone="warning" title="Dead letters cannot be counted." text={problem.message} />}
      {list?.counts.length ? <Letters {...list} onSend={() => open(<SendBack group={group} />)} /> : null}
      {dialog}
    </>
  );
}

function Letters({ counts, newest, isSending, failure, onSend }: LetterList & { onSend(): void }): ReactNode {
  // The whole list would push the group's offsets far down the page.
  const [isWhole, setIsWhole] = useState(false);
  const rows = isWhole ? newest : newest.slice(0, 5);
  const total = counts.reduce((sum, one) => sum + (one.count ?? 0), 0);
  const isPartial = counts.some((one) => one.isPartial);
  const part = isPartial ? `${rows.length} recent ones` : `The newest ${rows.length} of ${count(total)}`;
  const hasAny = total > 0 || isPartial;
  const buttons = (
    <>
      {rows.length < newest.length && <Button onClick={() => setIsWhole(true)}>Show more</Button>}
      <Button changes icon="rewind" aria-haspopup="dialog" disabled={isSending} onClick={onSend}>
        Send back
      </Button>
    </>
  );
  return (
    <Card isFlush title="Dead letters" note={total > rows.length && part} actions={hasAny && buttons}>
      <div className="card-body">
        {isSending && <Notice tone="info">Sending them back. This continues if you leave the page.</Notice>}
        {hasAny && failure && (
          <Notice tone="warning" title="The last attempt to send them back failed.">
            <Text isMultiline>{failure}</Text>
          </Notice>
        )}
        {counts.map((one) => (
          <p key={one.topic}>
            <TopicLink name={one.topic} />: <Text>{amountOf(one)}</Text>
          </p>
        ))}
      </div>
      <Table
        label="Dead letters"
        columns={columns}
        rows={rows}
        keyOf={({ at }) => nameOf(at)}
        details={letterFacts}
      />
    </Card>
  );
}

const lostText = (lost: number): string => `${counted(lost, "letter")} whose record has been deleted`;

function SendBack({ group }: { group: string }): ReactNode {
  // Each dialog has its own dry run, which is repeated only after an attempt to send.
  const dryRun = usePolled(
    ["redrive", useId()],
    ({ signal }) => api.read.groups.redrive.$post({ json: { group } }, { init: { signal } }),
    { everyMs: false },
  );
  const plan = dryRun.isFetching || dryRun.error ? undefined : dryRun.data;
  const { topics = [], objections = [], warnings = [] } = plan ?? {};
  const [accepted, setAccepted] = useState<readonly string[]>([]);
  const isAccepted = objections.every((text) => accepted.includes(text));
  const lost = topics.reduce((sum, one) => sum + one.lost, 0);
  const run = async (): Promise<string> => {
    const done = await json(api.groups.redrive.$post({ json: { group, accepted: [...accepted] } }));
    const skipped = done.lost > 0 ? ` Skipped ${lostText(done.lost)}.` : "";
    return `Sent ${counted(done.sent, "dead letter")} back.${skipped}`;
  };
  const notices = (tone: "warning" | "bad", texts: readonly string[]): ReactNode =>
    texts.map((text) => <Notice key={text} tone={tone} text={text} />);
  return (
    <ActionDialog
      title={`Send back the dead letters of ${group}`}
      verb="Send"
      isReady={isAccepted && topics.some((one) => one.letters + one.lost > 0 && one.problems.length === 0)}
      command={plan ? redriveCommand(group, objections.length > 0 && isAccepted) : null}
      run={run}
    >
      <p>This copies each letter to its original partition, where the group handles it again.</p>
      {dryRun.isFetching ? (
        <Loading>Reading the letters…</Loading>
      ) : (
        dryRun.error && <ProblemNotice problem={asProblem(dryRun.error)} />
      )}
      {topics.map(({ from, to, letters }) => (
        <p key={from}>
          <strong>{counted(letters, "letter")}</strong> from {from}
          {to.length > 0 && ` to ${to.join(", ")}`}
        </p>
      ))}
      {notices(
        "bad",
        topics.flatMap(({ from, problems }) => problems.map((text) => `${from} is skipped: ${text}`)),
      )}
      {lost > 0 && (
        <Notice tone="warning" title={`This skips ${lostText(lost)}.`}>
          To keep copies, set errors.deadletterqueue.copy.record.enable=true on the group.
        </Notice>
      )}
      {notices("warning", [...warnings, ...objections])}
      {objections.length > 0 && (
        <Check value={isAccepted} onChange={(isOn) => setAccepted(isOn ? objections : [])}>
          Send them anyway
        </Check>
      )}
    </ActionDialog>
  );
}
