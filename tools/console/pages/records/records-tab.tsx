// A topic's records: the search form, and below it the matches or the live view.
import "./records.css";
import { type ReactNode, useState } from "react";
import { readCommand } from "../../commands/records.ts";
import { DialogButton } from "../ui/action.tsx";
import { Command } from "../ui/command.tsx";
import { Card } from "../ui/layout.tsx";
import { ProblemNotice } from "../ui/loaded.tsx";
import { setParameters, useView } from "../ui/view.ts";
import { LiveResults } from "./live-results.tsx";
import { type Draft, draftOf, parametersOf, type Query, queryOf } from "./query.ts";
import { SearchForm } from "./search-form.tsx";
import { SearchResults } from "./search-results.tsx";
import { WriteDialog } from "./write-dialogs.tsx";

const keyOf = (draft: Draft): string => JSON.stringify(parametersOf(draft));

export function RecordsTab({ topic, partitions }: { topic: string; partitions: number }): ReactNode {
  const linked = draftOf(useView().parameters);
  const draft = linked ?? draftOf(new URLSearchParams())!;
  const query = linked ? queryOf(topic, partitions, linked) : "The conditions in this link are damaged.";
  const [runs, setRuns] = useState(0);
  // The form keeps its fields and the focus when it changes the URL itself, and starts afresh otherwise.
  const [form, setForm] = useState({ shows: keyOf(draft), version: 0 });
  if (form.shows !== keyOf(draft)) setForm({ shows: keyOf(draft), version: form.version + 1 });
  const submit = (next: Draft): void => {
    setForm({ ...form, shows: keyOf(next) });
    setRuns(runs + 1);
    setParameters(parametersOf(next), { isNewEntry: keyOf(next) !== keyOf(draft) });
  };
  const onWritten = (): void => setRuns((before) => before + Number(draft.from === "newest"));
  return (
    <Card isFlush>
      <SearchForm key={`${topic} ${form.version}`} initial={draft} onSubmit={submit}>
        <DialogButton icon="plus" dialog={<WriteDialog topic={topic} onWritten={onWritten} />}>
          Write a record
        </DialogButton>
      </SearchForm>
      {typeof query === "string" ? (
        <ProblemNotice problem={{ kind: "invalid", message: query }} />
      ) : (
        <Results key={`${runs} ${JSON.stringify(query)}`} query={query} partitions={partitions} />
      )}
    </Card>
  );
}

function Results({ query, partitions }: { query: Query; partitions: number }): ReactNode {
  const { selection, from, at } = query;
  const command = readCommand(selection, from, at);
  return (
    <>
      {command && (
        <div className="records-command">
          <Command command={command} />
        </div>
      )}
      {from === "live" ? (
        <LiveResults selection={selection} partitions={partitions} />
      ) : (
        <SearchResults query={{ ...selection, from, at }} />
      )}
    </>
  );
}
