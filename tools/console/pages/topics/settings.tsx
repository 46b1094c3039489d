// The settings of a topic or a broker. Values stay text from end to end, so long numbers are exact.
import { type ReactNode, useState } from "react";
import { lossOf, settingCommand } from "../../commands/topics.ts";
import type { ConfigEntry, ConfigSource } from "../../server/topics/client-types.ts";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { ActionDialog, useDialog } from "../ui/action.tsx";
import { bytes, duration } from "../ui/amounts.ts";
import { Button, Field, Filter, Input } from "../ui/controls.tsx";
import { Badge, Card, Empty, Facts, Notice } from "../ui/layout.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { type Column, Table, textColumn } from "../ui/table.tsx";
import { Text, visible } from "../ui/text.tsx";
import { useParameter } from "../ui/view.ts";

interface Owner {
  readonly type: "topic" | "broker";
  readonly name: string;
  /** Changes are refused if the topic no longer has this id. */
  readonly topicId?: string;
}

/** The most specific first. */
const sources: Readonly<Record<ConfigSource, string>> = {
  group: "Group",
  topic: "This topic",
  dynamicBroker: "Broker",
  dynamicDefault: "All brokers",
  static: "Broker startup",
  logger: "Logger",
  unknown: "Unknown",
  default: "Default",
};
const rank = ({ source }: ConfigEntry): number => Object.keys(sources).indexOf(source);

/** A large number of milliseconds or bytes, in a unit that people can read. */
function meaning(name: string, value: string): string {
  if (!/^\d{4,15}$/.test(value)) return "";
  return name.endsWith(".ms") ? duration(+value) : name.endsWith(".bytes") ? bytes(+value) : "";
}

function valueCell({ name, value, isSensitive }: ConfigEntry): ReactNode {
  if (isSensitive || !value)
    return <i className="muted">{isSensitive ? "hidden" : value === null ? "not set" : "empty"}</i>;
  return (
    <>
      <span className="mono">
        <Text>{value}</Text>
      </span>{" "}
      {meaning(name, value) && <span className="muted">({meaning(name, value)})</span>}
    </>
  );
}

export function Settings(owner: Owner): ReactNode {
  const { type, name } = owner;
  const polled = usePolled(["settings", type, name], () => api.settings.list.$get({ query: { type, name } }));
  const [filter, setFilter] = useParameter("setting");
  const isOwn = ({ source }: ConfigEntry): boolean =>
    source === (type === "topic" ? "topic" : "dynamicBroker");
  const [dialog, open] = useDialog();
  const button = (entry: ConfigEntry, verb: Edit["verb"]): ReactNode => (
    <Button
      changes
      isSmall
      variant="quiet"
      aria-label={`${verb} ${visible(entry.name)}`}
      onClick={() => open(<ChangeSetting {...{ owner, entry, verb }} />)}
    >
      {verb}
    </Button>
  );
  const columns: Column<ConfigEntry>[] = [
    { ...textColumn("Setting", (entry) => entry.name), minWidth: 200, wraps: true },
    { title: "Value", wraps: true, cell: valueCell },
    {
      title: "Source",
      width: 124,
      isMinorOnPhones: true,
      cell: (entry) =>
        isOwn(entry) ? (
          <Badge tone="info">This {type}</Badge>
        ) : (
          <span className="muted">{sources[entry.source]}</span>
        ),
      sortBy: rank,
    },
    {
      title: "Actions",
      width: 150,
      isActions: true,
      cell: (entry) =>
        entry.isReadOnly ? (
          <span className="muted">Read-only</span>
        ) : (
          <>
            {isOwn(entry) && button(entry, "Revert")}
            {button(entry, "Change")}
          </>
        ),
    },
  ];
  const matches = (entry: ConfigEntry): boolean => entry.name.includes(filter.trim().toLowerCase());
  return (
    <>
      <Loaded from={polled}>
        {(all) => (
          <Card isFlush actions={<Filter label="Filter settings" value={filter} onChange={setFilter} />}>
            <Table
              label="Settings"
              columns={columns}
              rows={all.filter(matches).sort((a, b) => rank(a) - rank(b) || a.name.localeCompare(b.name))}
              keyOf={(entry) => entry.name}
              empty={<Empty icon="search" title="No setting matches the filter" />}
            />
          </Card>
        )}
      </Loaded>
      {dialog}
    </>
  );
}

interface Edit {
  readonly owner: Owner;
  readonly entry: ConfigEntry;
  readonly verb: "Change" | "Revert";
}

function ChangeSetting({ owner, entry, verb }: Edit): ReactNode {
  const { name: setting, isSensitive, documentation } = entry;
  const [typed, setTyped] = useState(entry.value ?? "");
  const value = verb === "Revert" ? null : typed;
  const loss = lossOf(setting, entry.value, value);
  const run = async (): Promise<string> => {
    await api.settings.change.$post({ json: { ...owner, setting, value } });
    return `${value === null ? "Reverted" : "Changed"} ${setting} of ${owner.type} ${owner.name}.`;
  };
  return (
    <ActionDialog
      title={`${verb} ${setting}`}
      isDestructive={loss !== null}
      isReady={!isSensitive || value !== ""}
      command={settingCommand(owner, entry, value)}
      {...{ verb, run }}
    >
      {documentation && (
        <p className="muted">
          <Text>{documentation.replace(/<\/?\w+[^>]*>/g, "").replace(/\s+/g, " ")}</Text>
        </p>
      )}
      <Facts
        facts={{
          Now: valueCell(entry),
          After: value === null ? "The inherited or default value" : undefined,
        }}
      />
      {value !== null && (
        <Field label="New value" hint={isSensitive ? "" : meaning(setting, value)}>
          <Input type={isSensitive ? "password" : "text"} value={typed} onChange={setTyped} />
        </Field>
      )}
      {loss && (
        <Notice tone="warning" title="This can delete data.">
          {loss}
        </Notice>
      )}
    </ActionDialog>
  );
}
