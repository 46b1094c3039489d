// The list of the schema registry's subjects.
import type { ReactNode } from "react";
import type { SubjectRow } from "../../server/schemas/routes.ts";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { Button, Check, Filter } from "../ui/controls.tsx";
import { Badge, Card, Empty, Page } from "../ui/layout.tsx";
import { NamedLink, TopicLink } from "../ui/links.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { type Column, Table } from "../ui/table.tsx";
import { navigate, useParameter } from "../ui/view.ts";
import { SchemaByIdPage } from "./schema-by-id.tsx";
import { typeNames } from "./schema-text.tsx";

const columns: readonly Column<SubjectRow>[] = [
  {
    title: "Subject",
    sortBy: ({ subject }) => subject,
    cell: ({ subject }) => <NamedLink page="subject" name={subject} />,
  },
  {
    title: "Topic",
    isMinor: true,
    sortBy: ({ topic }) => topic,
    cell: ({ topic }) => (topic === null ? "–" : <TopicLink name={topic} />),
  },
  { title: "Format", width: 120, sortBy: ({ type }) => type, cell: ({ type }) => typeNames[type] },
  {
    title: "Latest version",
    width: 130,
    isNumber: true,
    sortBy: (row) => row.version,
    cell: (row) => (row.isDeleted ? <Badge tone="warning">Deleted</Badge> : row.version),
  },
  { title: "Schema id", width: 110, isNumber: true, sortBy: ({ id }) => id, cell: ({ id }) => id },
];

export function SchemasPage(): ReactNode {
  const [id] = useParameter("id");
  return id === "" ? <SubjectsPage /> : <SchemaByIdPage id={id} />;
}

function SubjectsPage(): ReactNode {
  const [deleted] = useParameter("deleted");
  const query = deleted === "" ? {} : { deleted: "true" };
  const list = usePolled(["schemas", query], () => api.schemas.list.$get({ query }), { keepsPrevious: true });
  const add = list.data && (
    <Button variant="primary" icon="plus" onClick={() => navigate("new-schema")}>
      New subject
    </Button>
  );
  return (
    <Page title="Schemas" actions={add}>
      <Loaded from={list}>{(subjects) => <Subjects subjects={subjects} />}</Loaded>
    </Page>
  );
}

function Subjects({ subjects }: { subjects: readonly SubjectRow[] }): ReactNode {
  const [filter, setFilter] = useParameter("filter");
  const [deleted, setDeleted] = useParameter("deleted");
  const hasAny = subjects.length > 0;
  const controls = (
    <>
      {hasAny && <Filter label="Filter subjects" value={filter} onChange={setFilter} />}
      <Check value={deleted !== ""} onChange={(isOn) => setDeleted(isOn ? "1" : "")}>
        Show deleted subjects
      </Check>
    </>
  );
  const none = (
    <Empty icon="schemas" title="No schemas">
      A producer with a codec from <code>ottla/schemas</code> registers its schema before its first record. To
      register a file, run <code>ottla schemas register</code>.
    </Empty>
  );
  return (
    <Card isFlush actions={controls}>
      <Table
        label="Subjects"
        columns={columns}
        rows={subjects.filter(({ subject }) => subject.toLowerCase().includes(filter.toLowerCase()))}
        keyOf={({ subject }) => subject}
        empty={hasAny ? <Empty icon="search" title="No subject matches" /> : none}
      />
    </Card>
  );
}
