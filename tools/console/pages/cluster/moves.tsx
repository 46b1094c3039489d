// The partitions that are moving, how the console's last plan ended, and a throttle that was left.
import "./cluster.css";
import type { ReactNode } from "react";
import { cancelMovesCommand, removeBrokerCommand } from "../../commands/cluster.ts";
import type { Outcome, Run } from "../../server/brokers/mover.ts";
import type { Moves as MovesData, MovingRow } from "../../server/brokers/progress.ts";
import { api, json } from "../api/client.ts";
import { usePolled } from "../api/polling.ts";
import { ActionButton, ActionDialog, DialogButton } from "../ui/action.tsx";
import { byteRate, bytes, count, counted } from "../ui/amounts.ts";
import { Command } from "../ui/command.tsx";
import { Card, Notice } from "../ui/layout.tsx";
import { BrokerChip } from "../ui/links.tsx";
import { Loaded } from "../ui/loaded.tsx";
import { type Column, Table } from "../ui/table.tsx";
import { Text, visible } from "../ui/text.tsx";
import { href } from "../ui/view.ts";
import { useOverview } from "./parts.tsx";

type Move = Pick<MovingRow, "topic" | "partition" | "from" | "to">;

export const moveName = ({ topic, partition }: Pick<Move, "topic" | "partition">): string =>
  `${topic}-${partition}`;

const chips = (ids: readonly number[]): ReactNode => ids.map((id) => <BrokerChip key={id} id={id} />);

export const moveColumns: readonly Column<Move>[] = [
  {
    title: "Partition",
    minWidth: 110,
    sortBy: moveName,
    cell: (move) => (
      <a href={href("topic", { name: move.topic, tab: "partitions" })} title={visible(moveName(move))}>
        <Text>{moveName(move)}</Text>
      </a>
    ),
  },
  { title: "From", minWidth: 96, isMinor: true, wraps: true, cell: ({ from }) => chips(from) },
  { title: "To", minWidth: 96, wraps: true, cell: ({ to }) => chips(to) },
];

const columns: readonly Column<MovingRow>[] = [
  ...moveColumns,
  {
    title: "Copied",
    minWidth: 90,
    isNumber: true,
    wraps: true,
    sortBy: (row) => row.bytes && row.copied / row.bytes,
    cell: (row) => row.obstacle ?? (row.bytes === null ? "–" : `${bytes(row.copied)} of ${bytes(row.bytes)}`),
  },
];

/** An outcome is shown for this long. */
const outcomeMs = 3_600_000;
/** More rows would push the brokers off the screen. */
const rowsMax = 10;

export function useMoves() {
  return usePolled(["moves"], () => api.brokers.moves.$get(), { everyMs: 1_000 });
}

/** Shows nothing if the login may not describe the cluster, or the cluster has never answered. */
export function Moves({ hasOutcome = true }: { hasOutcome?: boolean }): ReactNode {
  const polled = useMoves();
  const moves = polled.data?.data;
  if (moves === undefined) return null;
  const { run, throttles } = moves;
  if (moves.moving.length + moves.unseen > 0 || run?.outcome === null)
    return (
      <Loaded from={polled}>
        {() => <Progress moves={moves} run={run?.outcome === null ? run : null} />}
      </Loaded>
    );
  return (
    <>
      {hasOutcome && run?.outcome && Date.now() - run.outcome.atMs < outcomeMs && (
        <Ended run={run} outcome={run.outcome} />
      )}
      {throttles.length > 0 && <LeftThrottle throttles={throttles} />}
    </>
  );
}

function throttleText(throttles: MovesData["throttles"]): string {
  const rates = new Set(
    throttles.flatMap(({ bytesPerSecond }) => (bytesPerSecond ? byteRate(bytesPerSecond) : [])),
  );
  return rates.size === 0 ? "throttled" : `throttled to ${[...rates].join(" or ")}`;
}

function Progress({
  moves: { moving, unseen, throttles },
  run,
}: {
  moves: MovesData;
  run: Run | null;
}): ReactNode {
  const sum = (of: (row: MovingRow) => number): number => moving.reduce((total, row) => total + of(row), 0);
  const size = sum((row) => row.bytes ?? 0);
  const left = size - sum((row) => row.copied);
  // The cluster forgets finished moves, so only the console that started them knows the total.
  const total = Math.max(size, run?.bytes ?? 0);
  const active = moving.length + unseen;
  const blocked = moving.filter(({ obstacle }) => obstacle !== null);
  const notes = [
    run === null
      ? `${count(active)} in progress`
      : `${count(Math.max(0, run.moves - active))} of ${count(run.moves)} done`,
    `${bytes(left)} left to copy`,
    ...(throttles.length > 0 ? [throttleText(throttles)] : []),
  ];
  const cancel = <DialogButton dialog={<CancelDialog />}>Cancel moves</DialogButton>;
  const shown = [...blocked, ...moving.filter(({ obstacle }) => obstacle === null)].slice(0, rowsMax);
  return (
    <>
      {blocked.length > 0 && (
        <Notice
          tone="warning"
          title={`${blocked[0]!.obstacle}, which holds up ${counted(blocked.length, "move")}.`}
        >
          Restart it, or cancel the moves and plan again without it.
        </Notice>
      )}
      <Card title="Moving partitions" note={notes.join(", ")} actions={cancel} isFlush>
        <progress
          className="progress-bar moved"
          aria-label="Bytes copied"
          {...(total > 0 && { value: total - left, max: total })}
        />
        <Table label="Moving partitions" columns={columns} rows={shown} keyOf={moveName} />
        {active > shown.length && <p className="card-body muted">and {count(active - shown.length)} more</p>}
      </Card>
    </>
  );
}

async function cancelMoves(): Promise<string> {
  const { cancelled, refused } = await json(api.brokers["cancel-moves"].$post({ json: {} }));
  const rest = refused === 0 ? "" : ` ${count(refused)} could not be cancelled, and continue.`;
  return `Cancelled ${counted(cancelled, "move")}.${rest}`;
}

function CancelDialog(): ReactNode {
  return (
    <ActionDialog
      title="Cancel all moves"
      verb="Stop moving"
      isDestructive
      run={cancelMoves}
      command={cancelMovesCommand}
    >
      <p>
        Partitions that are still moving stay on their old brokers, whoever started the move, and the
        unfinished copies are deleted. Finished moves are not undone. The throttle is removed.
      </p>
    </ActionDialog>
  );
}

function Ended({ run: { moves, drain }, outcome }: { run: Run; outcome: Outcome }): ReactNode {
  const { failed, reason, left } = outcome;
  const brokers = `Broker ${drain.join(", ")}`;
  // New topics can put replicas on a drained broker again, or it may have been removed.
  const rows = useOverview().data?.data.brokers ?? [];
  const isEmpty = (id: number): boolean => rows.some((row) => row.id === id && row.replicas === 0);
  const isDrained = drain.length > 0 && left === 0 && drain.every(isEmpty);
  return (
    <Notice
      tone={failed + left > 0 ? "warning" : "good"}
      title={`Moved ${failed > 0 ? `${count(moves - failed)} of ` : ""}${counted(moves, "partition")}.`}
    >
      {reason !== null && <Text>{`The first failure: ${reason}. `}</Text>}
      {left > 0 && `${brokers} still holds ${counted(left, "replica")}.`}
      {isDrained && (
        <div className="stack">
          {brokers} has no replicas left. To remove it for good, stop it and run:
          <Command command={drain.map(removeBrokerCommand)} />
        </div>
      )}
    </Notice>
  );
}

async function removeThrottle(): Promise<string> {
  await api.brokers["remove-throttle"].$post({ json: {} });
  return "Removed the throttle.";
}

function LeftThrottle({ throttles }: Pick<MovesData, "throttles">): ReactNode {
  const remove = (
    <ActionButton run={removeThrottle} command={cancelMovesCommand}>
      Remove the throttle
    </ActionButton>
  );
  return (
    <Notice
      tone="warning"
      title={`Nothing is moving, but replication is ${throttleText(throttles)}.`}
      actions={remove}
    >
      Replicas that fall behind catch up more slowly from broker {throttles.map(({ id }) => id).join(", ")}.
    </Notice>
  );
}
