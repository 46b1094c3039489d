// The ACLs tab: the list, and the form that explains why an access is allowed or denied.
import { type ReactNode, type SubmitEvent, useState } from "react";
import { changeAcl, explainAccess } from "../../commands/access.ts";
import type { AclRow } from "../../server/access/routes.ts";
import type { Reading } from "../../server/source.ts";
import { api, asProblem } from "../api/client.ts";
import { type Polled, usePolled } from "../api/polling.ts";
import { useDialog } from "../ui/action.tsx";
import { counted } from "../ui/amounts.ts";
import { Command } from "../ui/command.tsx";
import { Button, Filter, Input } from "../ui/controls.tsx";
import { Badge, Card, Empty, Notice } from "../ui/layout.tsx";
import { Loaded, ProblemNotice } from "../ui/loaded.tsx";
import { type Column, Table, textColumn } from "../ui/table.tsx";
import { useParameter } from "../ui/view.ts";
import { ChangeDialog, Lines } from "./change-dialog.tsx";
import { resourceHint } from "./grant-dialog.tsx";

/** The data is null if the cluster has no authorizer. */
export function useAcls(): Polled<Reading<AclRow[] | null>> {
  return usePolled(["acls"], () => api.access.acls.$get(), { everyMs: 5_000 });
}

export function useAuthorizer():
  | { isOn: boolean; isEnforced: boolean; superUsers: readonly string[] | null }
  | undefined {
  return usePolled(["authorizer"], () => api.access.authorizer.$get(), { everyMs: 10_000 }).data?.data;
}

export function Acls(): ReactNode {
  const acls = useAcls();
  const [filter, setFilter] = useParameter("filter");
  const [dialog, open] = useDialog();
  const words = filter.toLowerCase().split(" ");
  const matches = ({ acl, operation, resource }: AclRow): boolean => {
    const line = `${acl.principal} ${acl.permission} ${operation} ${resource} ${acl.host}`.toLowerCase();
    return words.every((word) => line.includes(word));
  };
  const columns: Column<AclRow>[] = [
    textColumn("Principal", ({ acl }) => acl.principal),
    {
      title: "Effect",
      width: 76,
      cell: ({ acl }) => (acl.permission === "DENY" ? <Badge tone="info">Deny</Badge> : "Allow"),
      sortBy: ({ acl }) => acl.permission,
    },
    { ...textColumn("Operation", ({ operation }) => operation), width: 130 },
    textColumn("Resource", ({ resource }) => resource),
    { ...textColumn("From", ({ acl }) => (acl.host === "*" ? "Any" : acl.host)), width: 140, isMinor: true },
    {
      title: "Actions",
      isActions: true,
      width: 88,
      cell: (row) => (
        <Button changes isSmall aria-haspopup="dialog" onClick={() => open(<Revoke row={row} />)}>
          Delete
        </Button>
      ),
    },
  ];
  const list = (all: readonly AclRow[]): ReactNode => (
    <>
      <Why />
      <Card
        title={counted(all.length, "ACL")}
        actions={<Filter label="Filter ACLs" value={filter} onChange={setFilter} />}
        isFlush
      >
        <Table
          label="ACLs"
          columns={columns}
          rows={all.filter(matches)}
          keyOf={({ acl }) => JSON.stringify(acl)}
          empty={
            <Empty icon="access" title={all.length > 0 ? "No match" : "No ACLs"}>
              Grant a role to give a user the ACLs that its application needs.
            </Empty>
          }
        />
      </Card>
    </>
  );
  const none = (
    <Card>
      <Empty icon="access" title="ACLs need an authorizer">
        Set <code>authorizer.class.name</code> on every node.
      </Empty>
    </Card>
  );
  return (
    <>
      <Loaded from={acls}>{(all) => (all === null ? none : list(all))}</Loaded>
      {dialog}
    </>
  );
}

function Revoke({ row: { acl, operation, resource } }: { row: AclRow }): ReactNode {
  const rule = { operations: operation, resource, isDeny: acl.permission === "DENY" };
  return (
    <ChangeDialog
      title="Delete an ACL"
      verb="Delete ACL"
      done={`Deleted an ACL of ${acl.principal}.`}
      change={{ revoke: acl }}
      command={(isForced) => changeAcl("remove", { ...acl, rule }, isForced)}
    />
  );
}

function Why(): ReactNode {
  const [fields, setFields] = useState({ principal: "", operation: "read", resource: "" });
  const [query, setQuery] = useState<typeof fields | null>(null);
  // Part of the key, so that submitting the same form again sends a new request.
  const [submittedMs, setSubmittedMs] = useState(0);
  const { data, error } = usePolled(
    ["why", query, submittedMs],
    () => api.access.why.$get({ query: query! }),
    {
      everyMs: false,
      isEnabled: query !== null,
    },
  );
  const input = (name: keyof typeof fields, label: string, placeholder: string): ReactNode => (
    <Input
      required
      aria-label={label}
      placeholder={placeholder}
      title={name === "resource" ? resourceHint : undefined}
      value={fields[name]}
      onChange={(value) => setFields({ ...fields, [name]: value })}
    />
  );
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    setQuery(fields);
    setSubmittedMs(Date.now());
  };
  return (
    <Card>
      <div className="stack">
        <form className="row" onSubmit={submit}>
          <strong>May</strong>
          {input("principal", "Who", "User:shop")}
          {input("operation", "Does what", "read")}
          {input("resource", "With what", "topic:orders")}
          <Button type="submit">Explain</Button>
        </form>
        {error && <ProblemNotice problem={asProblem(error)} />}
        {query && data && !error && (
          <>
            <Notice tone={data.isAllowed ? "good" : "warning"} title={data.isAllowed ? "Allowed" : "Denied"}>
              <Lines lines={data.lines} />
            </Notice>
            <Command command={explainAccess(query.principal, query.operation, query.resource)} />
          </>
        )}
      </div>
    </Card>
  );
}
