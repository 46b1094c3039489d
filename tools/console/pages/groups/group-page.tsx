// The Group page.
import type { ReactNode } from "react";
import type { GroupDetail } from "../../server/groups/group-state.ts";
import type { GroupMember, LagRow } from "../../server/topics/client-types.ts";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { DialogButton } from "../ui/action.tsx";
import { about, count } from "../ui/amounts.ts";
import { Chart } from "../ui/chart.tsx";
import { Card, Empty, Facts, Figure, Figures, Notice, Page, Tabs, useTab } from "../ui/layout.tsx";
import { TopicLink } from "../ui/links.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { type Column, numberColumn, Table } from "../ui/table.tsx";
import { Text } from "../ui/text.tsx";
import { useParameter } from "../ui/view.ts";
import { Kind, Lag, State } from "./cells.tsx";
import { DeadLetters, type PolledLetters } from "./dead-letters.tsx";
import { DeletedJobs, DeliveryFigures, deliveryColumns } from "./delivery.tsx";
import { DeleteGroup, ResetOffsets } from "./group-dialogs.tsx";

const tabs = { offsets: "Offsets", members: "Members" };

export function GroupPage(): ReactNode {
  const [name] = useParameter("name");
  const tab = useTab(tabs);
  const polled = usePolled(["group", name], () => api.read.groups.one.$post({ json: { group: name } }));
  const letters = usePolled(["dead letters", name], () =>
    api.read.groups["dead-letters"].$post({ json: { group: name } }),
  );
  const current = polled.error === null ? polled.data?.data : undefined;
  const actions = current && (
    <>
      <DialogButton icon="rewind" dialog={<ResetOffsets group={current} />}>
        Reset offsets
      </DialogButton>
      <DialogButton icon="trash" dialog={<DeleteGroup group={current} />}>
        Delete group
      </DialogButton>
    </>
  );
  return (
    <Page
      title={name || "(empty name)"}
      parent={{ page: "groups", title: "Groups" }}
      status={current && <State {...current} />}
      actions={actions}
    >
      <Loaded from={polled}>
        {(group) => (
          <>
            {(group.problem || group.isPartial) && (
              <Notice
                tone="warning"
                title="Some figures are unknown."
                text={group.problem?.message ?? "Some partitions have no leader that responds."}
              />
            )}
            {group.delivery?.problem && (
              <Notice tone="bad" title="Records are not being delivered." text={group.delivery.problem} />
            )}
            <DeletedJobs {...group} />
            <Figures>
              <Figure label="Lag" note={lagNote(group)}>
                <Lag {...group} />
              </Figure>
              <Figure label="Members">{count(group.members)}</Figure>
              <Figure
                label="Type"
                note={group.assignor ? <Text>{`${group.assignor} assignor`}</Text> : undefined}
              >
                <Kind {...group} />
              </Figure>
              <Figure label="Coordinator">
                {group.coordinatorId === null ? "–" : `Broker ${group.coordinatorId}`}
              </Figure>
            </Figures>
            {group.delivery && <DeliveryFigures {...group.delivery} letters={letters} />}
            <DeadLetters key={name} group={name} letters={letters} />
            <History {...group} />
            <Tabs tabs={tabs} keep={{ name }} />
            <Card isFlush>
              {tab === "offsets" ? <Offsets {...group} letters={letters} /> : <Members {...group} />}
            </Card>
          </>
        )}
      </Loaded>
    </Page>
  );
}

function History({ history }: GroupDetail): ReactNode {
  const values = history.map(({ value }) => value);
  if (values.every((value) => value === null)) return null;
  const x = history.map(({ atMs }) => atMs);
  // The axis spans at least a minute, which leaves room for the first samples.
  const isShort = x.at(-1)! - x[0]! < 60_000;
  return (
    <Card title="Lag over time" note="Up to the last 15 minutes">
      <Chart
        label="The group's total lag over time"
        height={130}
        x={isShort ? [x.at(-1)! - 60_000, ...x] : x}
        series={[{ label: "Lag", values: isShort ? [null, ...values] : values }]}
        format={(lag) => (lag === null || Number.isInteger(lag) ? about(lag) : "")}
      />
    </Card>
  );
}

const uncommittedHint = "Nothing is committed. A consumer that started at the end has less to read.";

function lagNote({ partitions, delayed }: GroupDetail): string | undefined {
  if (delayed > 0) return `including ${count(delayed)} delayed`;
  const sum = partitions.reduce(
    (total, { committed, lag }) => total + (committed === null ? (lag ?? 0) : 0),
    0,
  );
  return sum === 0 ? undefined : `${count(sum)} with no commit`;
}

const gaps = { uncommitted: "No commit", deleted: "Topic deleted", unknown: "Unknown" };
const nameOf = ({ instanceId, clientId, memberId }: GroupMember): string =>
  instanceId ?? (clientId || memberId);
const unknown = <Empty icon="warning" title="The coordinator did not report them" />;

function Offsets(props: GroupDetail & { letters: PolledLetters }): ReactNode {
  const { partitions, memberList, isPartial, delivery, letters } = props;
  const names = new Map(memberList.map((member) => [member.memberId, nameOf(member)]));
  const columns: Column<LagRow>[] = [
    { title: "Topic", cell: ({ topic }) => <TopicLink name={topic} />, sortBy: ({ topic }) => topic },
    { ...numberColumn("Partition", ({ partition }) => partition), width: 84 },
    {
      ...numberColumn(delivery ? "Start offset" : "Committed", ({ committed }) => committed),
      isMinorOnPhones: true,
    },
    { ...numberColumn("End offset", ({ end }) => end), isMinor: true },
    {
      ...numberColumn("Lag", ({ lag }) => lag),
      cell: ({ lag, gap, committed }) => {
        if (delivery && gap === "uncommitted") return <span className="muted">Not started</span>;
        if (gap) return <span className="muted">{gaps[gap]}</span>;
        if (committed !== null || !lag) return count(lag);
        return <span title={uncommittedHint}>{`≤ ${count(lag)}`}</span>;
      },
    },
    {
      title: "Member",
      isMinor: true,
      cell: ({ memberId }) => <Text>{names.get(memberId ?? "") ?? "–"}</Text>,
    },
  ];
  return (
    <Table
      label="Offsets"
      // Members share the partitions of a share group.
      columns={delivery ? [...columns.slice(0, -1), ...deliveryColumns(letters)] : columns}
      rows={partitions}
      keyOf={({ topic, partition }) => `${topic} ${partition}`}
      empty={isPartial ? unknown : <Empty title="No committed offsets" />}
    />
  );
}

function assignmentOf({ assignment }: GroupMember): ReactNode {
  if (!assignment?.length) return assignment ? "None" : "–";
  return [...Map.groupBy(assignment, ({ topic }) => topic)].map(([topic, rows]) => (
    <div key={topic}>
      <TopicLink name={topic} /> {rows.map(({ partition }) => partition).join(", ")}
    </div>
  ));
}

const memberColumns: Column<GroupMember>[] = [
  { title: "Member", cell: (member) => <Text>{nameOf(member)}</Text>, sortBy: nameOf },
  { title: "Host", width: 170, cell: ({ host }) => <Text>{host}</Text>, sortBy: ({ host }) => host },
  { title: "Assigned partitions", wraps: true, cell: assignmentOf },
];

function memberFacts({
  memberId,
  clientId,
  rack,
  subscribedTopics,
  subscribedPattern,
}: GroupMember): ReactNode {
  const subscription = [...subscribedTopics, ...(subscribedPattern ? [`/${subscribedPattern}/`] : [])].join(
    ", ",
  );
  const facts = Object.entries({
    "Member id": memberId,
    "Client id": clientId,
    Rack: rack,
    Subscription: subscription,
  });
  return (
    <Facts
      facts={Object.fromEntries(
        facts.map(([label, text]) => [label, text ? <Text key={label}>{text}</Text> : undefined]),
      )}
    />
  );
}

function Members({ memberList, members }: GroupDetail): ReactNode {
  const none = (
    <Empty icon="groups" title="No members">
      No consumer of this group is running.
    </Empty>
  );
  return (
    <Table
      label="Members"
      columns={memberColumns}
      rows={memberList}
      keyOf={({ memberId }) => memberId}
      details={memberFacts}
      empty={members === null ? unknown : none}
    />
  );
}
