// The schema with the id or guid that a record carries: `#/schemas?id=7`.
import type { ReactNode } from "react";
import { showSchemaById } from "../../commands/schemas.ts";
import type { SchemaById } from "../../server/schemas/routes.ts";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { Command } from "../ui/command.tsx";
import { CopyButton } from "../ui/controls.tsx";
import { Card, Facts, Page } from "../ui/layout.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { placeLinks, SchemaLines, typeNames, useDiff } from "./schema-text.tsx";

export function SchemaByIdPage({ id }: { id: string }): ReactNode {
  const polled = usePolled(["schema id", id], () => api.schemas["by-id"].$get({ query: { id } }), {
    everyMs: 10_000,
  });
  return (
    <Page title={`Schema ${id}`} parent={{ page: "schemas", title: "Schemas" }}>
      <Loaded from={polled}>{(schema) => <Schema id={id} schema={schema} />}</Loaded>
    </Page>
  );
}

function Schema({ id, schema }: { id: string; schema: SchemaById }): ReactNode {
  const isGuid = id.includes("-");
  return (
    <Card title={typeNames[schema.type]} actions={<CopyButton text={schema.text} label="Copy the schema" />}>
      <div className="stack">
        <Facts
          facts={{
            "Registered as": isGuid ? undefined : (placeLinks(schema.uses) ?? "Only deleted versions"),
            References: placeLinks(schema.references),
          }}
        />
        <SchemaLines lines={useDiff(null, schema)} />
        {!isGuid && <Command command={showSchemaById(id, schema.flags)} />}
      </div>
    </Card>
  );
}
