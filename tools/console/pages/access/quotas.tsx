// The Quotas tab: the limits of users, client ids and IP addresses, and who is being throttled.
import { type ReactNode, useState } from "react";
import { changeQuotas, entityWords, type Quota, type QuotaKey } from "../../commands/access.ts";
import type { ThrottledClient } from "../../server/access/throttled.ts";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { ActionDialog, useDialog } from "../ui/action.tsx";
import { byteRate, duration } from "../ui/amounts.ts";
import { Button, Field, Input, Select } from "../ui/controls.tsx";
import { Card, Empty, Facts } from "../ui/layout.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { type Column, Table } from "../ui/table.tsx";
import { Text } from "../ui/text.tsx";

const limits: readonly { key: QuotaKey; label: string; unit: string }[] = [
  { key: "producer_byte_rate", label: "Produce", unit: "bytes/s" },
  { key: "consumer_byte_rate", label: "Consume", unit: "bytes/s" },
  { key: "request_percentage", label: "Request time", unit: "% of a thread" },
  { key: "controller_mutation_rate", label: "Partition changes", unit: "partitions/s" },
  { key: "connection_creation_rate", label: "New connections", unit: "connections/s" },
];

const nameOf = ({ entity }: Quota): string => entityWords(entity).join(" ");

function limitsOf(quota: Quota): [string, string][] {
  return limits.flatMap(({ key, label, unit }) => {
    const limit = quota.limits[key];
    return limit === undefined ? [] : [[label, unit === "bytes/s" ? byteRate(limit) : `${limit} ${unit}`]];
  });
}

export function Quotas(): ReactNode {
  const quotas = usePolled(["quotas"], () => api.access.quotas.$get(), { everyMs: 5_000 });
  const [dialog, open] = useDialog();
  const columns: Column<Quota>[] = [
    { title: "For", cell: (quota) => <Text>{nameOf(quota)}</Text>, sortBy: nameOf },
    {
      title: "Limits",
      wraps: true,
      cell: (quota) => limitsOf(quota).map((pair) => <div key={pair[0]}>{pair.join(": ")}</div>),
    },
    {
      title: "Actions",
      isActions: true,
      width: 150,
      cell: (quota) => (
        <>
          <Button changes isSmall onClick={() => open(<QuotaDialog quota={quota} />)}>
            Edit
          </Button>{" "}
          <Button changes isSmall onClick={() => open(<RemoveDialog quota={quota} />)}>
            Remove
          </Button>
        </>
      ),
    },
  ];
  return (
    <>
      <Loaded from={quotas}>
        {(all) => (
          <Card title="Quotas" note="Each broker enforces them separately" isFlush>
            <Table<Quota>
              label="Quotas"
              columns={columns}
              rows={all}
              keyOf={({ entity }) => JSON.stringify(entity)}
              empty={
                <Empty icon="benchmark" title="No quotas">
                  A quota keeps one user, client or address from slowing down the others.
                </Empty>
              }
            />
          </Card>
        )}
      </Loaded>
      {(quotas.data?.data.length ?? 0) > 0 && <ThrottledClients />}
      {dialog}
    </>
  );
}

const labelOf = ({ quota }: ThrottledClient): string =>
  limits.find(({ key }) => key === quota)?.label ?? quota;

const throttledColumns: Column<ThrottledClient>[] = [
  { title: "User", cell: (one) => <Text>{one.principal}</Text>, sortBy: (one) => one.principal },
  { title: "Client id", cell: (one) => (one.clientId === "" ? "All" : <Text>{one.clientId}</Text>) },
  { title: "Quota", cell: labelOf, sortBy: labelOf },
  { title: "Latest delay", cell: (one) => duration(one.delayMs), sortBy: (one) => one.delayMs },
];

function throttledNote(silent: readonly string[]): string {
  return `Within the last minute${silent.length > 0 ? `. No metrics from ${silent.join(", ")}` : ""}`;
}

function ThrottledClients(): ReactNode {
  const throttled = usePolled(["throttled"], () => api.access.throttled.$get(), { everyMs: 5_000 });
  return (
    <Loaded from={throttled}>
      {({ clients, silent }) =>
        clients === null ? (
          <Card title="Throttled" isFlush>
            <Empty title="Throttled clients are unknown">
              To list them, the console needs the metrics of Ottla 0.6 or later; see <code>--http</code>.
            </Empty>
          </Card>
        ) : (
          <Card title="Throttled" note={throttledNote(silent)} isFlush>
            <Table<ThrottledClient>
              label="Throttled clients"
              columns={throttledColumns}
              rows={clients}
              keyOf={({ principal, clientId, quota }) => JSON.stringify([principal, clientId, quota])}
              empty={<Empty icon="benchmark" title="Nobody is throttled" />}
            />
          </Card>
        )
      }
    </Loaded>
  );
}

function RemoveDialog({ quota }: { quota: Quota }): ReactNode {
  const remove = Object.keys(quota.limits) as QuotaKey[];
  const run = async (): Promise<string> => {
    await api.access.quotas.$post({ json: { entity: quota.entity, set: [], remove } });
    return `Removed the quotas of ${nameOf(quota)}.`;
  };
  return (
    <ActionDialog
      title={`Remove the quotas of ${nameOf(quota)}`}
      verb="Remove quotas"
      isDestructive
      command={changeQuotas(quota.entity, {}, remove)}
      run={run}
    >
      <p>These limits end. A more general quota applies instead, if there is one.</p>
      <Facts facts={Object.fromEntries(limitsOf(quota))} />
    </ActionDialog>
  );
}

const kinds = {
  user: "A user",
  clientId: "A client id",
  "user clientId": "A user's client id",
  ip: "An address",
};
const parts = { user: "User", clientId: "Client id", ip: "IP address" };

/** Without `quota`, it asks whom the limits are for, and leaves their other limits as they are. */
export function QuotaDialog({ quota }: { quota?: Quota }): ReactNode {
  const [kind, setKind] = useState<keyof typeof kinds>("user");
  const [names, setNames] = useState({ user: "", clientId: "", ip: "" });
  const [typed, setTyped] = useState<Partial<Record<QuotaKey, string>>>({});
  const entityFields = kind.split(" ") as (keyof typeof parts)[];
  const named = (part: keyof typeof parts): string | null =>
    names[part].trim().replace(part === "user" ? /^User:/ : "", "") || null;
  const entity = quota?.entity ?? Object.fromEntries(entityFields.map((part) => [part, named(part)]));
  const offered = limits.filter(({ key }) => (key === "connection_creation_rate") === "ip" in entity);
  const edited = offered.map(({ key }) => key).filter((key) => typed[key] !== undefined);
  const set = edited.filter((key) => typed[key] !== "").map((key) => ({ key, limit: Number(typed[key]) }));
  const remove = edited.filter((key) => typed[key] === "" && quota?.limits[key] !== undefined);
  const command = changeQuotas(entity, Object.fromEntries(set.map((one) => [one.key, one.limit])), remove);
  const isNumber = (key: QuotaKey): boolean => /^(\d+(\.\d+)?)?$/.test(typed[key] ?? "");
  const isReady = command.length > 0 && edited.every(isNumber);
  const whom = entityWords(entity).join(" ");
  const run = async (): Promise<string> => {
    await api.access.quotas.$post({ json: { entity, set, remove } });
    return `Changed the quotas of ${whom}.`;
  };
  return (
    <ActionDialog
      title={quota ? `Quotas of ${whom}` : "Set a quota"}
      verb="Save"
      isReady={isReady}
      command={isReady ? command : null}
      run={run}
    >
      {!quota && (
        <div className="fields">
          <Field label="For">
            <Select value={kind} onChange={setKind} options={kinds} />
          </Field>
          {entityFields.map((part) => (
            <Field key={part} label={parts[part]}>
              <Input
                placeholder="Default for all"
                value={names[part]}
                onChange={(name) => setNames({ ...names, [part]: name })}
              />
            </Field>
          ))}
        </div>
      )}
      {offered.map(({ key, label, unit }) => {
        const value = typed[key] ?? String(quota?.limits[key] ?? "");
        const isWhole = key !== "request_percentage" && key !== "controller_mutation_rate";
        return (
          <Field
            key={key}
            label={`${label} (${unit})`}
            hint={
              isNumber(key)
                ? unit === "bytes/s" && value && byteRate(+value)
                : "Enter a plain number, such as 1000000."
            }
          >
            <Input
              inputMode="decimal"
              pattern={isWhole ? "\\d{1,15}" : "\\d{1,15}(\\.\\d{1,6})?"}
              placeholder={quota ? "No limit" : "Unchanged"}
              value={value}
              onChange={(text) => setTyped({ ...typed, [key]: text })}
            />
          </Field>
        );
      })}
    </ActionDialog>
  );
}
