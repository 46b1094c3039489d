// The registry's verdict on a draft, what the draft changes, and the Register button.
import type { ReactNode } from "react";
import { schemaFiles, submitSchema } from "../../commands/schemas.ts";
import type { Draft, Verdict } from "../../server/schemas/registering.ts";
import { api, json } from "../api/client.ts";
import { ActionButton } from "../ui/action.tsx";
import { Command } from "../ui/command.tsx";
import { Card, Notice } from "../ui/layout.tsx";
import { Text } from "../ui/text.tsx";
import { href, navigate } from "../ui/view.ts";
import { changesIn, SchemaLines, useDiff } from "./schema-text.tsx";

export interface Checked {
  readonly draft: Draft;
  readonly verdict: Verdict & { readonly flags: readonly string[] };
}

interface CheckResultProps extends Checked {
  /** The version that the draft started from. */
  readonly base: number | null;
  readonly onRegistered: () => void;
}

export function CheckResult({ draft, verdict, base, onRegistered }: CheckResultProps): ReactNode {
  const { latest, existing, isCompatible, warnings, flags } = verdict;
  const { subject } = draft;
  const lines = useDiff(latest, draft);
  const isReady = isCompatible && existing === null;
  const command = submitSchema(isReady ? "register" : "check", draft, flags);
  const register = async (): Promise<string> => {
    const after = latest && { version: latest.version, id: latest.id };
    const given = { ...draft, references: [...draft.references], after };
    const view = location.hash;
    const { id, version } = await json(api.schemas.register.$post({ json: given }));
    onRegistered();
    if (location.hash === view) navigate("subject", { name: subject, version });
    const what = version === null ? "a version" : `version ${version}`;
    return `Registered ${what} of ${subject}, with the id ${id}.`;
  };
  const button = isReady && (
    <ActionButton variant="primary" run={register} command={command}>
      Register
    </ActionButton>
  );
  return (
    <Card
      title="Check"
      note={latest && `${changesIn(lines)} compared with version ${latest.version}`}
      actions={button}
    >
      <div className="stack">
        <Finding draft={draft} verdict={verdict} />
        {latest !== null && latest.version !== base && existing === null && (
          <Notice
            tone="warning"
            title={base === null ? "This subject exists already." : `You started from version ${base}.`}
          >
            Its latest version is {latest.version}. Make sure that you mean to drop the removed lines.
          </Notice>
        )}
        {warnings.map((warning) => (
          <Notice key={warning} tone="warning">
            <Text>{warning}</Text>.
          </Notice>
        ))}
        <SchemaLines lines={lines} />
        <span className="muted">With the text saved as {schemaFiles[draft.type]}:</span>
        <Command command={command} />
      </div>
    </Card>
  );
}

function Finding({ draft, verdict }: Checked): ReactNode {
  const { latest, existing, isCompatible, compatibility, reasons } = verdict;
  if (existing !== null) {
    const show = <a href={href("subject", { name: draft.subject, version: existing })}>Show it</a>;
    return (
      <Notice tone="info" title={`This schema is already version ${existing}.`} actions={show}>
        There is nothing to register.
      </Notice>
    );
  }
  if (!isCompatible) {
    return (
      <Notice tone="bad" title={`Not compatible under ${compatibility}.`}>
        <ul className="reasons">
          {[...new Set(reasons)].map((reason) => (
            <li key={reason}>
              <Text>{reason}</Text>
            </li>
          ))}
        </ul>
      </Notice>
    );
  }
  if (latest === null) return <Notice tone="good" title="Valid. This is the subject's first version." />;
  if (compatibility !== "NONE") return <Notice tone="good" title={`Compatible under ${compatibility}.`} />;
  return (
    <Notice tone="warning" title="Valid, but not compared.">
      The subject's compatibility level is NONE, so consumers may be unable to read its records.
    </Notice>
  );
}
