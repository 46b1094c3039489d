// One subject: a version of its schema, and how that differs from another version.
import type { ReactNode } from "react";
import { showSchema } from "../../commands/schemas.ts";
import type { SchemaVersion } from "../../server/schemas/registering.ts";
import type { Subject } from "../../server/schemas/routes.ts";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { useDialog } from "../ui/action.tsx";
import { Command } from "../ui/command.tsx";
import { Button, CopyButton, Field, Select } from "../ui/controls.tsx";
import { Badge, Card, Facts, Page } from "../ui/layout.tsx";
import { TopicLink } from "../ui/links.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { navigate, setParameters, useParameter } from "../ui/view.ts";
import { changesIn, placeLinks, SchemaLines, typeNames, useDiff } from "./schema-text.tsx";
import { ChangeCompatibility, DeleteSchemas } from "./subject-dialogs.tsx";

const opener = { changes: true, "aria-haspopup": "dialog" } as const;

export function SubjectPage(): ReactNode {
  const [name] = useParameter("name");
  const query = { name, deleted: "true" };
  const polled = usePolled(["subject", query], () => api.schemas.subject.$get({ query }));
  const [dialog, open] = useDialog();
  const subject = polled.error === null ? polled.data?.data : undefined;
  const isDeleted = subject?.versions.length === 0;
  const actions = subject && (
    <>
      {!isDeleted && (
        <Button icon="plus" onClick={() => navigate("new-schema", { name })}>
          New version
        </Button>
      )}
      <Button {...opener} icon="edit" onClick={() => open(<ChangeCompatibility {...{ name, subject }} />)}>
        Change compatibility
      </Button>
      <Button {...opener} icon="trash" onClick={() => open(<DeleteSchemas {...{ name, subject }} />)}>
        {isDeleted ? "Delete subject permanently" : "Delete subject"}
      </Button>
    </>
  );
  const status = isDeleted && <Badge tone="warning">Deleted</Badge>;
  return (
    <Page title={name} parent={{ page: "schemas", title: "Schemas" }} {...{ status, actions }}>
      <Loaded from={polled}>{(data) => <Versions name={name} subject={data} open={open} />}</Loaded>
      {dialog}
    </Page>
  );
}

function useVersion(name: string, version: string) {
  const query = { name, version, deleted: "true" };
  return usePolled(["schema", query], () => api.schemas.version.$get({ query }), {
    everyMs: 10_000,
    isEnabled: version !== "none",
  });
}

interface VersionsProps {
  readonly name: string;
  readonly subject: Subject;
  readonly open: (dialog: ReactNode) => void;
}

function Versions({ name, subject, open }: VersionsProps): ReactNode {
  const { versions, deleted } = subject;
  const [version] = useParameter("version", String(subject.latest.version));
  const previous = versions.findLast((one) => one < Number(version));
  const [other, setOther] = useParameter("compare", String(previous ?? "none"));
  const shown = useVersion(name, version);
  const compared = useVersion(name, other);
  // An object lists keys that are whole numbers in ascending order.
  const options = Object.fromEntries([
    ...versions.map((one) => [one, `Version ${one}`] as const),
    ...deleted.map((one) => [one, `Version ${one} (deleted)`] as const),
  ]);
  return (
    <>
      <Card>
        <div className="row">
          <Field label="Show">
            <Select
              options={options}
              value={version}
              onChange={(one) => setParameters({ version: one, compare: null })}
            />
          </Field>
          <Field label="Compared with">
            <Select options={{ ...options, none: "Nothing" }} value={other} onChange={setOther} />
          </Field>
        </div>
      </Card>
      <Loaded from={shown}>
        {(schema) =>
          other === "none" ? (
            <Schema {...{ name, subject, open, schema }} before={null} />
          ) : (
            <Loaded from={compared}>
              {(before) => <Schema {...{ name, subject, open, schema, before }} />}
            </Loaded>
          )
        }
      </Loaded>
    </>
  );
}

interface SchemaProps extends VersionsProps {
  readonly schema: SchemaVersion;
  readonly before: SchemaVersion | null;
}

function Schema({ name, subject, open, schema, before }: SchemaProps): ReactNode {
  const lines = useDiff(before, schema);
  // A reference that names no context is in that of the schema.
  const context = /^:\.[^:]*:/.exec(schema.subject)?.[0] ?? "";
  const references = schema.references.map((one) => ({
    ...one,
    subject: one.subject.startsWith(":.") ? one.subject : context + one.subject,
  }));
  const query = { name: schema.subject, version: String(schema.version) };
  const referrers = usePolled(["referrers", query], () => api.schemas.referrers.$get({ query }), {
    everyMs: 30_000,
  }).data;
  const isDeleted = subject.deleted.includes(schema.version);
  const flags = isDeleted ? ["--deleted", ...subject.flags] : subject.flags;
  const remove = (): void => open(<DeleteSchemas {...{ name, subject }} only={schema} />);
  const actions = (
    <>
      <CopyButton text={schema.text} label="Copy the schema" />
      <Button {...opener} isSmall icon="trash" onClick={remove}>
        {isDeleted ? "Delete version permanently" : "Delete version"}
      </Button>
    </>
  );
  return (
    <Card
      title={`Version ${schema.version}${isDeleted ? " (deleted)" : ""}`}
      note={before && `${changesIn(lines)} compared with version ${before.version}`}
      actions={actions}
    >
      <div className="stack">
        <Facts
          facts={{
            Format: typeNames[schema.type],
            "Schema id": schema.id,
            Compatibility: <Badge>{subject.compatibility}</Badge>,
            Topic: subject.topic === null ? undefined : <TopicLink name={subject.topic} />,
            References: placeLinks(references),
            "Referenced by": referrers && placeLinks(referrers.places, referrers.more),
          }}
        />
        <SchemaLines lines={lines} />
        <Command command={showSchema(schema.subject, schema.version, flags)} />
      </div>
    </Card>
  );
}
