// The Transactions page: what is open, what hangs, and where consumers wait for it.
import type { ReactNode } from "react";
import { abortById, abortHanging } from "../../commands/cluster.ts";
import type { Blocker, Blockers } from "../../server/transactions/blockers.ts";
import type { OpenRow } from "../../server/transactions/routes.ts";
import { api } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { ActionDialog, useDialog } from "../ui/action.tsx";
import { count, counted, duration, moment } from "../ui/amounts.ts";
import { Button, Filter } from "../ui/controls.tsx";
import { Badge, Card, Empty, Facts, Figure, Figures, Notice, Page } from "../ui/layout.tsx";
import { BrokerChip, TopicLink } from "../ui/links.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { type Column, numberColumn, Table, textColumn } from "../ui/table.tsx";
import { Text } from "../ui/text.tsx";
import { useParameter } from "../ui/view.ts";

const states = new Map([
  ["Ongoing", "Open"],
  ["PrepareCommit", "Committing"],
  ["PrepareAbort", "Aborting"],
]);

/** The coordinator looks for expired transactions every ten seconds by default. */
const isOverdue = ({ openMs, timeoutMs }: OpenRow): boolean => (openMs ?? 0) > timeoutMs + 20_000;

export function TransactionsPage(): ReactNode {
  const open = usePolled(["transactions"], () => api.transactions.open.$get());
  const blockers = usePolled(["blockers"], () => api.transactions.blockers.$get(), { everyMs: 5_000 });
  const [filter, setFilter] = useParameter("filter");
  // The dialog keeps the transaction that was chosen, although the row may show a later one by then.
  const [dialog, openDialog] = useDialog();
  const all = open.data?.data;
  const found = blockers.data?.data;
  const matches = (one: OpenRow): boolean =>
    one.transactionalId.includes(filter) || one.partitions.some(({ topic }) => topic.includes(filter));
  // If the cluster is down, one notice is enough.
  const waiting = (all !== undefined || found !== undefined) && (
    <Loaded from={blockers}>
      {(data) => <Waiting data={data} open={all} choose={(row) => openDialog(<AbortHanging row={row} />)} />}
    </Loaded>
  );
  return (
    <Page title="Transactions">
      <Figures>
        <Figure label="Open">{count(all?.length)}</Figure>
        <Figure label="Oldest" tone={all?.some(isOverdue) ? "warning" : undefined}>
          {duration(all?.[0]?.openMs)}
        </Figure>
        <Figure label="Partitions held back">{count(found?.partitions)}</Figure>
        <Figure label="Hanging" tone={found?.hanging ? "bad" : undefined}>
          {count(found?.hanging)}
        </Figure>
      </Figures>
      {!!found?.hanging && (
        <Notice tone="bad" title={`${counted(found.hanging, "transaction hangs", "transactions hang")}.`}>
          No coordinator will end a hanging transaction, so consumers wait until you abort it below.
        </Notice>
      )}
      {!!found?.hanging && waiting}
      <Loaded from={open}>
        {(rows) => (
          <Card
            title="Open transactions"
            actions={<Filter label="Filter by id or topic" value={filter} onChange={setFilter} />}
            isFlush
          >
            <Table
              label="Open transactions"
              columns={openColumns((row) => openDialog(<Abort row={row} />))}
              rows={rows.filter(matches)}
              keyOf={(row) => row.transactionalId}
              details={(row) => <OpenFacts row={row} />}
              empty={
                <Empty icon="transactions" title={filter ? "No match" : "No open transactions"}>
                  Transactions of producers and Streams applications appear here until they commit or abort.
                </Empty>
              }
            />
          </Card>
        )}
      </Loaded>
      {!found?.hanging && waiting}
      {dialog}
    </Page>
  );
}

function abortColumn<Row>(isOffered: (row: Row) => boolean, choose: (row: Row) => void): Column<Row> {
  const cell = (row: Row): ReactNode =>
    isOffered(row) && (
      <Button changes isSmall aria-haspopup="dialog" onClick={() => choose(row)}>
        Abort
      </Button>
    );
  return { title: "Actions", isActions: true, width: 84, cell };
}

function openColumns(choose: (row: OpenRow) => void): Column<OpenRow>[] {
  return [
    textColumn("Transactional id", (row) => row.transactionalId),
    {
      title: "State",
      width: 120,
      cell: (row) =>
        isOverdue(row) ? <Badge tone="warning">Overdue</Badge> : <Badge>{states.get(row.state)}</Badge>,
    },
    { ...numberColumn("Open for", (row) => row.openMs, duration), width: 96 },
    { title: "Timeout", width: 96, isNumber: true, isMinor: true, cell: (row) => duration(row.timeoutMs) },
    { title: "Partitions", width: 96, isNumber: true, isMinor: true, cell: (row) => row.partitions.length },
    abortColumn((row) => row.isAbortable, choose),
  ];
}

function OpenFacts({ row }: { row: OpenRow }): ReactNode {
  const topics = [...Map.groupBy(row.partitions, ({ topic }) => topic)].map(([topic, all]) => (
    <div key={topic}>
      <TopicLink name={topic} /> {all.map(({ partition }) => partition).join(", ")}
    </div>
  ));
  return (
    <Facts
      facts={{
        Started: row.startedAtMs < 0 ? undefined : moment(row.startedAtMs),
        Producer: `${row.producerId}, epoch ${row.producerEpoch}`,
        Coordinator: <BrokerChip id={row.coordinatorId} />,
        Partitions: topics.length > 0 ? topics : "None yet",
      }}
    />
  );
}

interface WaitingProps {
  readonly data: Blockers;
  readonly open: readonly OpenRow[] | undefined;
  readonly choose: (row: Blocker) => void;
}

function Waiting({ data, open, choose }: WaitingProps): ReactNode {
  const ids = new Map(open?.map((one) => [one.producerId, one.transactionalId]));
  const holder = ({ isHanging, producerId }: Blocker): ReactNode =>
    isHanging ? (
      <Badge tone="bad">Hanging</Badge>
    ) : (
      <Text>{ids.get(producerId) ?? `Producer ${producerId}`}</Text>
    );
  const number = { width: 100, isNumber: true };
  const columns: Column<Blocker>[] = [
    { title: "Topic", cell: (row) => <TopicLink name={row.topic} />, sortBy: (row) => row.topic },
    { title: "Partition", ...number, width: 80, cell: (row) => row.partition },
    { title: "Transaction", cell: holder },
    { title: "From offset", ...number, width: 130, isMinor: true, cell: (row) => count(row.startOffset) },
    { title: "Held back", ...number, cell: (row) => count(row.heldBack), sortBy: (row) => row.heldBack },
    { title: "Idle for", ...number, isMinor: true, cell: (row) => duration(row.idleMs) },
    abortColumn((row) => row.isHanging, choose),
  ];
  return (
    <>
      {data.problem && (
        <Notice tone="warning" title="It is not known which transactions hang." text={data.problem.message} />
      )}
      {data.leaderless > 0 && (
        <Notice tone="warning">{counted(data.leaderless, "partition")} without a leader not searched.</Notice>
      )}
      <Card title="Where consumers wait" note="read_committed stops at an open transaction" isFlush>
        <Table
          label="Partitions with open transactions"
          columns={columns}
          rows={data.rows}
          keyOf={(row) => `${row.topic} ${row.partition} ${row.startOffset}`}
          empty={<Empty icon="good" title="No transaction holds back a partition" />}
        />
      </Card>
    </>
  );
}

function Abort({ row }: { row: OpenRow }): ReactNode {
  const { transactionalId, producerId, producerEpoch, startedAtMs } = row;
  const run = async (): Promise<string> => {
    await api.transactions.abort.$post({ json: { transactionalId, producerId, producerEpoch, startedAtMs } });
    return `Aborted the transaction of ${transactionalId}.`;
  };
  return (
    <ActionDialog
      title={`Abort the transaction of ${transactionalId}`}
      verb="Abort and fence"
      isDestructive
      command={abortById(transactionalId)}
      run={run}
    >
      <p>Its records are discarded. Its producer is fenced, and cannot write until it is restarted.</p>
      <OpenFacts row={row} />
    </ActionDialog>
  );
}

function AbortHanging({ row }: { row: Blocker }): ReactNode {
  const { topic, partition, startOffset, producerId, producerEpoch } = row;
  const run = async (): Promise<string> => {
    const json = { topic, partition, startOffset, producerId, producerEpoch };
    await api.transactions["abort-hanging"].$post({ json });
    return `Aborted the transaction in partition ${partition} of ${topic}.`;
  };
  return (
    <ActionDialog
      title="Abort a hanging transaction"
      verb="Abort"
      isDestructive
      command={abortHanging(row)}
      run={run}
    >
      <p>
        Its records in this partition are discarded, and consumers continue with those of other producers.
      </p>
      <Facts
        facts={{
          Topic: <Text>{topic}</Text>,
          Partition: partition,
          "From offset": count(startOffset),
          Producer: `${producerId}, epoch ${producerEpoch}`,
          "Idle for": duration(row.idleMs),
        }}
      />
    </ActionDialog>
  );
}
