// The Topics page. Names and health come first; the other figures follow for the rows in view.

import { type ReactNode, useMemo, useState } from "react";
import type { TopicRow } from "../../server/topics/topic-state.ts";
import { api } from "../api/client.ts";
import { useHealth, usePolled } from "../api/polling.ts";
import { DueLag, dueLag, Several } from "../groups/cells.tsx";
import { SampleTraffic } from "../samples/sample-traffic.tsx";
import { DialogButton, useDialog } from "../ui/action.tsx";
import { bytes, count, counted, rate } from "../ui/amounts.ts";
import { Button, Check, Filter } from "../ui/controls.tsx";
import { Card, Empty, Figure, Figures, Page } from "../ui/layout.tsx";
import { GroupLink, TopicLink } from "../ui/links.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { type Column, numberColumn, Table } from "../ui/table.tsx";
import { Text } from "../ui/text.tsx";
import { href, useParameter } from "../ui/view.ts";
import { Health, Owner } from "./cells.tsx";
import { useSelection } from "./selection.tsx";
import { useFigures, useShown } from "./shown.ts";
import { CreateTopic, DeleteTopics } from "./topic-dialogs.tsx";

export function TopicsPage(): ReactNode {
  const topics = usePolled(["topics"], () => api.topics.list.$get());
  const isCurrent = !useHealth()?.isStalled && topics.error === null && topics.data?.problem === null;
  const create = (
    <DialogButton variant="primary" icon="plus" dialog={<CreateTopic />}>
      Create topic
    </DialogButton>
  );
  return (
    <Page title="Topics" actions={create}>
      <SampleTraffic />
      <Loaded from={topics}>{(all) => <TopicList all={all} isCurrent={isCurrent} />}</Loaded>
    </Page>
  );
}

const trouble = ({ offline, underReplicated }: TopicRow): number =>
  offline > 0 ? 2 : Math.sign(underReplicated);

function TopicList({ all, isCurrent }: { all: readonly TopicRow[]; isCurrent: boolean }): ReactNode {
  const [filter, setFilter] = useParameter("filter");
  const [internal, setInternal] = useParameter("internal");
  const listed = useMemo(
    () => all.filter(({ isInternal }) => internal !== "" || !isInternal),
    [all, internal],
  );
  const rows = useMemo(
    () =>
      listed
        .filter(({ name }) => name.toLowerCase().includes(filter.trim().toLowerCase()))
        .sort((one, other) => trouble(other) - trouble(one)),
    [listed, filter],
  );
  const [shown, setShown] = useShown();
  const [sortedBy, setSortedBy] = useState("");
  const columns = useColumns(shown, sortedBy, isCurrent);
  if (internal !== "") columns.splice(1, 0, ownerColumn);
  const [selected, selectColumn] = useSelection(rows);
  const [dialog, open] = useDialog();
  const total = (field: "partitions" | "offline" | "underReplicated"): number =>
    listed.reduce((sum, topic) => sum + topic[field], 0);
  const offline = total("offline");
  const behind = total("underReplicated");
  const controls = (
    <>
      <Filter label="Filter topics" value={filter} onChange={setFilter} />
      <Check value={internal !== ""} onChange={(isOn) => setInternal(isOn ? "1" : "")}>
        Show internal topics
      </Check>
      <Button
        changes
        icon="trash"
        aria-haspopup="dialog"
        disabled={selected.length === 0}
        onClick={() => open(<DeleteTopics selected={selected} />)}
      >
        Delete {selected.length === 0 ? "selected" : counted(selected.length, "topic")}
      </Button>
    </>
  );
  const empty =
    listed.length > 0 ? (
      <Empty icon="search" title="No topic matches the filter" />
    ) : (
      <Empty icon="topics" title="No topics yet">
        Create a topic to start writing records.
      </Empty>
    );
  return (
    <>
      {listed.length > 0 && (
        <Figures>
          <Figure label="Topics">{count(listed.length)}</Figure>
          <Figure label="Partitions">{count(total("partitions"))}</Figure>
          <Figure label="Offline partitions" tone={isCurrent && offline > 0 ? "bad" : undefined}>
            {count(isCurrent ? offline : null)}
          </Figure>
          <Figure label="Under-replicated" tone={isCurrent && behind > 0 ? "warning" : undefined}>
            {count(isCurrent ? behind : null)}
          </Figure>
        </Figures>
      )}
      <Card isFlush actions={controls}>
        <Table
          label="Topics"
          columns={[...selectColumn, ...columns]}
          rows={rows}
          keyOf={({ name }) => name}
          empty={empty}
          onSorted={setSortedBy}
          onShown={(some) => setShown(some.map(({ name }) => name))}
        />
      </Card>
      {dialog}
    </>
  );
}

const ownerColumn: Column<TopicRow> = {
  title: "Owner",
  width: 140,
  isMinorOnPhones: true,
  cell: ({ owner, isInternal }) => (owner ? <Owner owner={owner} /> : isInternal && "Cluster"),
  sortBy: ({ owner, isInternal }) => owner?.name ?? owner?.kind ?? (isInternal ? "cluster" : null),
};

const figureTitles = { offsets: "Records, at most", sizeBytes: "Size", perSecond: "Records in" };
const lagTitle = "Largest lag";

function useColumns(shown: string[], sortedBy: string, isCurrent: boolean): Column<TopicRow>[] {
  const measured = Object.values(figureTitles).includes(sortedBy) ? undefined : shown;
  const figures = useFigures("topic figures", measured, api.read.topics.figures.$post, ({ name }) => name);
  const readers = useFigures(
    "topic readers",
    sortedBy === lagTitle ? undefined : shown,
    api.read.groups["of-topics"].$post,
    ({ topic }) => topic,
  );
  const figure = (field: keyof typeof figureTitles, format: typeof count): Column<TopicRow> => ({
    ...numberColumn(figureTitles[field], ({ name }) => figures.get(name)?.[field], format),
    width: field === "offsets" ? 132 : 94,
    isMinor: field !== "sizeBytes",
  });
  const layout = (title: string, field: "partitions" | "replicas"): Column<TopicRow> => ({
    ...numberColumn(title, (topic) => topic[field]),
    width: 90,
    isMinor: field === "replicas",
    isMinorOnPhones: true,
  });
  const readBy = ({ name }: TopicRow): ReactNode => {
    const found = readers.get(name);
    if (!found?.worst) return <span className="muted">{found?.isComplete ? "None" : "–"}</span>;
    return (
      <Several more={found.count - 1} to={href("topic", { name, tab: "groups" })}>
        <GroupLink name={found.worst.groupId} />
      </Several>
    );
  };
  const lagOf = ({ name }: TopicRow): number | null => dueLag(readers.get(name)?.worst ?? {});
  return [
    {
      title: "Topic",
      minWidth: 200,
      cell: ({ name }) => <TopicLink name={name} />,
      sortBy: ({ name }) => name,
    },
    {
      title: "Health",
      width: 140,
      cell: (topic) => (isCurrent ? <Health topic={topic} /> : "–"),
      sortBy: (topic) => -trouble(topic),
    },
    layout("Partitions", "partitions"),
    layout("Replicas", "replicas"),
    figure("offsets", count),
    figure("sizeBytes", bytes),
    { title: "Read by", width: 150, isMinor: true, cell: readBy },
    {
      title: lagTitle,
      width: 108,
      isNumber: true,
      cell: ({ name }) => (
        <DueLag {...readers.get(name)?.worst} isPartial={readers.get(name)?.isPartial ?? false} />
      ),
      sortBy: lagOf,
    },
    figure("perSecond", rate),
    {
      title: "Cleanup",
      width: 118,
      isMinor: true,
      cell: ({ name }) => <Text>{figures.get(name)?.cleanup ?? "–"}</Text>,
    },
  ];
}
