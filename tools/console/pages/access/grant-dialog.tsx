// The dialog that grants a role, or adds ACLs for one resource.
import { type ReactNode, useState } from "react";
import { changeAcl, type Grant } from "../../commands/access.ts";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { Field, Input, Select } from "../ui/controls.tsx";
import { ChangeDialog } from "./change-dialog.tsx";

export const resourceHint = "topic:NAME, group:NAME, transactional-id:NAME or cluster";

const subjects = new Map([
  ["TOPIC", "Topic"],
  ["ID", "Application id"],
  ["GROUP", "Workers' group"],
]);

export function GrantDialog({ to = "" }: { to?: string }): ReactNode {
  const roles = usePolled(["roles"], () => api.access.roles.$get(), { everyMs: false }).data ?? [];
  const [principal, setPrincipal] = useState(to);
  const [kind, setKind] = useState("producer");
  const [subject, setSubject] = useState("");
  const [operations, setOperations] = useState("");
  const [resource, setResource] = useState("");
  const [host, setHost] = useState("");
  const nameOf = (usage: string): string => usage.split(":", 1)[0]!;
  const role = roles.find(({ usage }) => nameOf(usage) === kind);
  const [, needs, options] = /:([A-Z]+)(.*)/.exec(role?.usage ?? "") ?? [];
  const isRule = kind === "allow" || kind === "deny";
  const grant: Grant = {
    principal: principal.trim(),
    host: host.trim() || "*",
    ...(isRule
      ? { rule: { operations, resource: resource.trim(), isDeny: kind === "deny" } }
      : { role: needs ? `${kind}:${subject.trim()}` : kind }),
  };
  const isFilled = grant.principal && (isRule ? operations && resource : role && (!needs || subject));
  const kinds = {
    ...Object.fromEntries(roles.map(({ usage }) => [nameOf(usage), `Role: ${nameOf(usage)}`])),
    allow: "Allow operations",
    deny: "Deny operations",
  };
  return (
    <ChangeDialog
      title="Grant access"
      verb="Add ACLs"
      done={`Added ACLs for ${grant.principal}.`}
      change={isFilled ? { grant } : null}
      command={(isForced) => changeAcl("add", grant, isForced)}
    >
      <div className="fields">
        <Field label="Principal">
          <Input value={principal} onChange={setPrincipal} placeholder="User:shop" />
        </Field>
        <Field label="From IP address">
          <Input value={host} onChange={setHost} placeholder="Any" />
        </Field>
      </div>
      <Field label="Access" hint={role && `It ${role.about}.`}>
        <Select<string> value={kind} onChange={setKind} options={kinds} />
      </Field>
      {needs && (
        <Field
          label={subjects.get(needs) ?? "Name"}
          hint={`Options follow after commas: ${options!.replaceAll("][,", ", ").slice(2, -1)}`}
        >
          <Input value={subject} onChange={setSubject} />
        </Field>
      )}
      {isRule && (
        <>
          <Field label="Operations" hint="Such as read,describe, or all">
            <Input value={operations} onChange={setOperations} />
          </Field>
          <Field label="Resource" hint={`${resourceHint}. End with * for a prefix.`}>
            <Input value={resource} onChange={setResource} />
          </Field>
        </>
      )}
    </ChangeDialog>
  );
}
