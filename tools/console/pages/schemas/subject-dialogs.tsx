// The dialogs that delete a subject or a version, and change a subject's compatibility level.
import { type ReactNode, useId, useState } from "react";
import { deleteSchemas, setCompatibility } from "../../commands/schemas.ts";
import type { VersionId } from "../../server/schemas/changing.ts";
import type { Subject } from "../../server/schemas/routes.ts";
import { api, asProblem, json } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { thenGo } from "../topics/topic-dialogs.tsx";
import { ActionDialog } from "../ui/action.tsx";
import { counted } from "../ui/amounts.ts";
import { Field, Input, Select } from "../ui/controls.tsx";
import { Notice } from "../ui/layout.tsx";
import { ProblemNotice } from "../ui/loaded.tsx";

interface SubjectProps {
  readonly name: string;
  readonly subject: Subject;
}

/** Without `only`, it deletes the whole subject. What is soft-deleted already is deleted permanently. */
export function DeleteSchemas({ name, subject, only }: SubjectProps & { only?: VersionId }): ReactNode {
  const { versions, deleted, flags } = subject;
  const { version, id } = only ?? subject.latest;
  const permanent = deleted.includes(version);
  const [typed, setTyped] = useState("");
  const deletion = { subject: name, version: only?.version, permanent };
  const what = only ? `version ${version} of ${name}` : name;
  const how = permanent ? " permanently" : "";
  const run = async (): Promise<string> => {
    const done = api.schemas.delete.$post({ json: { ...deletion, newest: { version, id } } });
    if (!permanent) await thenGo(done, "subject", { name, version: only?.version });
    else if (only && versions.length + deleted.length > 1) await thenGo(done, "subject", { name });
    else await thenGo(done, "schemas");
    return `Deleted ${what}${how}.`;
  };
  const amount = only ? "the version" : counted((permanent ? deleted : versions).length, "version");
  return (
    <ActionDialog
      title={`Delete ${what}${how}?`}
      verb="Delete"
      isDestructive
      isReady={!permanent || typed === "delete"}
      command={deleteSchemas(deletion, flags)}
      run={run}
    >
      {permanent ? (
        <>
          <p>
            This removes {amount} from the registry. Records that were written with a schema that no other
            subject has can no longer be read.
          </p>
          <Notice tone="warning" title="Stop the producers first.">
            A running one may keep writing with a deleted id, and its records cannot be read until you import
            an earlier export of the registry.
          </Notice>
          <Field label='Type "delete" to confirm'>
            <Input value={typed} onChange={setTyped} />
          </Field>
        </>
      ) : (
        <p>
          This soft delete removes {amount} from lists and compatibility checks. Records stay readable, unless
          you then delete permanently.
        </p>
      )}
    </ActionDialog>
  );
}

const levels: Readonly<Record<string, string>> = {
  BACKWARD: "A new version must be able to read records of the latest one.",
  BACKWARD_TRANSITIVE: "A new version must be able to read records of all earlier ones.",
  FORWARD: "The latest version must be able to read records of a new one.",
  FORWARD_TRANSITIVE: "All earlier versions must be able to read records of a new one.",
  FULL: "A new version and the latest one must be able to read each other's records.",
  FULL_TRANSITIVE: "A new version and all earlier ones must be able to read each other's records.",
  NONE: "Any new version is accepted, even one that breaks consumers.",
};

export function ChangeCompatibility({ name, subject }: SubjectProps): ReactNode {
  const polled = usePolled(["subject config", useId()], () => api.schemas.config.$get({ query: { name } }), {
    everyMs: false,
  });
  const config = polled.data;
  const [chosen, setChosen] = useState<string | null>(null);
  const now = config ? (config.own ?? "") : subject.compatibility;
  const value = chosen ?? now;
  const isReady = config !== undefined && value !== now;
  const run = async (): Promise<string> => {
    const set = await json(
      api.schemas.compatibility.$post({ json: { subject: name, level: value || null } }),
    );
    return `${name} now has the compatibility ${set.compatibility}.`;
  };
  const options = {
    "": config?.inherited ? `Default (${config.inherited})` : "Default",
    ...Object.fromEntries(Object.keys(levels).map((level) => [level, level])),
  };
  const command = isReady && value !== "" ? setCompatibility(name, value, subject.flags) : null;
  return (
    <ActionDialog title={`Change the compatibility of ${name}`} verb="Change" {...{ run, command, isReady }}>
      <Field label="Level" hint={levels[value || (config?.inherited ?? "")]}>
        <Select<string> options={options} value={value} onChange={setChosen} />
      </Field>
      <p>The level applies to new versions. Existing ones are not checked again.</p>
      {polled.error && <ProblemNotice problem={asProblem(polled.error)} />}
      {isReady && value === "" && config.others.length > 0 && (
        <Notice
          tone="warning"
          title="This also removes the subject's other settings:"
          text={config.others.join(", ")}
        />
      )}
    </ActionDialog>
  );
}
