// One subject: a version of its schema, and how that differs from another version.
import type { ReactNode } from "react";
import { showSchema } from "../../commands/schemas.ts";
import type { SchemaVersion } from "../../server/schemas/registering.ts";
import type { Subject } from "../../server/schemas/routes.ts";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { Command } from "../ui/command.tsx";
import { Button, CopyButton, Field, Select } from "../ui/controls.tsx";
import { Badge, Card, Facts, Page } from "../ui/layout.tsx";
import { TopicLink } from "../ui/links.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { navigate, setParameters, useParameter } from "../ui/view.ts";
import { changesIn, placeLinks, SchemaLines, typeNames, useDiff } from "./schema-text.tsx";

export function SubjectPage(): ReactNode {
  const [name] = useParameter("name");
  const subject = usePolled(["subject", name], () => api.schemas.subject.$get({ query: { name } }));
  const add = subject.data && (
    <Button icon="plus" onClick={() => navigate("new-schema", { name })}>
      New version
    </Button>
  );
  return (
    <Page title={name} parent={{ page: "schemas", title: "Schemas" }} actions={add}>
      <Loaded from={subject}>{(data) => <Versions name={name} subject={data} />}</Loaded>
    </Page>
  );
}

function useVersion(name: string, version: string) {
  return usePolled(["schema", name, version], () => api.schemas.version.$get({ query: { name, version } }), {
    everyMs: 10_000,
    isEnabled: version !== "none",
  });
}

function Versions({ name, subject }: { name: string; subject: Subject }): ReactNode {
  const { versions } = subject;
  const [version] = useParameter("version", String(versions.at(-1)));
  const previous = versions.findLast((one) => one < Number(version));
  const [other, setOther] = useParameter("compare", String(previous ?? "none"));
  const shown = useVersion(name, version);
  const compared = useVersion(name, other);
  const options = Object.fromEntries(versions.map((one) => [String(one), `Version ${one}`]));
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
            <Schema subject={subject} schema={schema} before={null} />
          ) : (
            <Loaded from={compared}>
              {(before) => <Schema subject={subject} schema={schema} before={before} />}
            </Loaded>
          )
        }
      </Loaded>
    </>
  );
}

interface SchemaProps {
  readonly subject: Subject;
  readonly schema: SchemaVersion;
  readonly before: SchemaVersion | null;
}

function Schema({ subject, schema, before }: SchemaProps): ReactNode {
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
  return (
    <Card
      title={`Version ${schema.version}`}
      note={before && `${changesIn(lines)} compared with version ${before.version}`}
      actions={<CopyButton text={schema.text} label="Copy the schema" />}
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
        <Command command={showSchema(schema.subject, schema.version, subject.flags)} />
      </div>
    </Card>
  );
}
