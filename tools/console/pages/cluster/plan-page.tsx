// The plan of a rebalance or a drain, and the dialog that starts it. The plan is not refreshed while
// somebody reads it; the server refuses it if the cluster has changed.
import { type ReactNode, useEffect, useState } from "react";
import { moveCommand } from "../../commands/cluster.ts";
import type { ShownPlan } from "../../server/brokers/plans.ts";
import type { Problem } from "../../server/problem.ts";
import { api, asProblem, json } from "../api/client.ts";
import { ActionDialog, DialogButton } from "../ui/action.tsx";
import { bytes, count, counted, duration } from "../ui/amounts.ts";
import { Button, Check, Field, Input } from "../ui/controls.tsx";
import { Card, Empty, Figure, Figures, Notice, Page } from "../ui/layout.tsx";
import { Loading, ProblemNotice } from "../ui/loaded.tsx";
import { type Column, Table } from "../ui/table.tsx";
import { Text } from "../ui/text.tsx";
import { navigate, useParameter } from "../ui/view.ts";
import { Moves, moveColumns, moveName, useMoves } from "./moves.tsx";
import { BrokerLink, useOverview } from "./parts.tsx";

type Share = ShownPlan["after"][number];
type PlannedMove = ShownPlan["moves"][number];

/** Not `usePolled`: any action would replace the plan behind the open dialog. Null while it is being made. */
function usePlan(drain: readonly number[], round: string): ShownPlan | Problem | null {
  const key = `${drain} ${round}`;
  const [made, setMade] = useState<{ key: string; outcome: ShownPlan | Problem } | null>(null);
  // biome-ignore lint/correctness/useExhaustiveDependencies: `key` stands for `drain`.
  useEffect(() => {
    let isWanted = true;
    void json(api.read.brokers.plan.$post({ json: { drain: [...drain] } }))
      .catch(asProblem)
      .then((outcome) => isWanted && setMade({ key, outcome }));
    return () => {
      isWanted = false;
    };
  }, [key]);
  return made?.key === key ? made.outcome : null;
}

export function PlanPage(): ReactNode {
  const [given, setGiven] = useParameter("drain");
  const drain = given === "" ? [] : given.split(",").map((id) => (/^\d+$/.test(id) ? +id : -1));
  const [round, setRound] = useState(0);
  const moves = useMoves().data?.data;
  const isMoving = moves !== undefined && moves.moving.length + moves.unseen > 0;
  const outcome = usePlan(drain, `${round} ${isMoving}`);
  const plan = outcome !== null && "moves" in outcome ? outcome : null;
  const brokers = useOverview().data?.data.brokers ?? [];
  const toggle = (id: number, isOn: boolean): void =>
    setGiven((isOn ? [...drain, id] : drain.filter((one) => one !== id)).join());
  // In a drain that is stuck altogether, only leaders would change.
  const isUseful = plan?.moves.some(
    ({ from, to }) => plan.stuck.length === 0 || to.some((id) => !from.includes(id)),
  );
  const actions = (
    <>
      <Button onClick={() => setRound(round + 1)}>Plan again</Button>
      {plan && isUseful && (
        <DialogButton key={plan.id} variant="primary" dialog={<StartDialog plan={plan} />}>
          {plan.stuck.length > 0 ? "Move the others" : "Start moving"}
        </DialogButton>
      )}
    </>
  );
  return (
    <Page
      title={drain.length === 0 ? "Rebalance" : `Drain broker ${drain.join(", ")}`}
      parent={{ page: "brokers", title: "Brokers" }}
      actions={actions}
    >
      <Card>
        <fieldset className="row drained" aria-label="Brokers to drain">
          <strong>Drain</strong>
          {brokers.map(({ id, rack, state }) => (
            <Check key={id} value={drain.includes(id)} onChange={(isOn) => toggle(id, isOn)}>
              <Text>{`Broker ${id}${rack === null ? "" : ` in ${rack}`}`}</Text>
              {state !== "up" && `(${state})`}
            </Check>
          ))}
          <span className="muted">Choose brokers to empty, or none to even out replicas and leaders.</span>
        </fieldset>
      </Card>
      {outcome === null && <Loading>Planning…</Loading>}
      {outcome !== null && "kind" in outcome && <ProblemNotice problem={outcome} />}
      <Moves hasOutcome={false} />
      {plan && <Plan plan={plan} isUseful={isUseful === true} />}
    </Page>
  );
}

function shareColumns({ before }: ShownPlan): Column<Share>[] {
  const column = (title: string, key: "replicas" | "leads" | "bytes", format = count): Column<Share> => ({
    title,
    minWidth: 76,
    isNumber: true,
    wraps: true,
    cell(share) {
      const was = format(before.find(({ id }) => id === share.id)?.[key] ?? 0);
      const will = format(share[key]);
      if (was === will) return will;
      return (
        <>
          <span className="muted">{was} →</span> <strong>{will}</strong>
        </>
      );
    },
  });
  return [
    { title: "Broker", width: 124, cell: ({ id }) => <BrokerLink id={id} /> },
    column("Replicas", "replicas"),
    column("Leaders", "leads"),
    { ...column("Size", "bytes", bytes), minWidth: 150, isMinor: true },
  ];
}

const copies = ({ from, to }: PlannedMove): boolean => to.some((id) => !from.includes(id));
const bytesOf = (moves: readonly PlannedMove[]): number => moves.reduce((sum, move) => sum + move.bytes, 0);

const columns: readonly Column<PlannedMove>[] = [
  ...moveColumns,
  {
    title: "To copy",
    minWidth: 90,
    wraps: true,
    isNumber: true,
    sortBy: (move) => move.bytes,
    cell: (move) => (copies(move) ? bytes(move.bytes) : "leader only"),
  },
];

function Plan({ plan, isUseful }: { plan: ShownPlan; isUseful: boolean }): ReactNode {
  const { moves, stuck, warnings, drain } = plan;
  const copied = moves.filter(copies).length;
  const reasons = [...new Set(stuck.map(({ why }) => why))].map((why) =>
    stuck.filter((one) => one.why === why),
  );
  return (
    <>
      {reasons.map(([first, ...more]) => (
        <Notice key={first!.why} tone="bad" title={`${counted(more.length + 1, "replica")} cannot be moved.`}>
          <Text>{`${moveName(first!)} must stay on broker ${first!.broker}: ${first!.why}. `}</Text>
          {first!.why.startsWith("nobody")
            ? "Restart a broker that has a replica, or delete the topic."
            : "Each replica needs a node of its own, so add a broker or reduce the replication factor."}
        </Notice>
      ))}
      {warnings.map((warning) => (
        <Notice key={warning} tone="warning" text={warning} />
      ))}
      {isUseful ? (
        <Figures>
          <Figure label="Partitions to copy">{count(copied)}</Figure>
          <Figure label="Data to copy">{bytes(bytesOf(moves))}</Figure>
          <Figure label="Leader changes only">{count(moves.length - copied)}</Figure>
        </Figures>
      ) : (
        stuck.length === 0 && (
          <Notice tone="good" title="Nothing needs to move.">
            {drain.length === 0
              ? "The brokers are as even as racks and nodes allow."
              : "There are no replicas to drain."}
          </Notice>
        )
      )}
      <Card title={isUseful ? "Brokers before and after" : "Brokers"} isFlush>
        <Table
          label="Brokers before and after"
          columns={shareColumns(plan)}
          rows={isUseful ? plan.after : plan.before}
          keyOf={({ id }) => id}
          empty={<Empty icon="brokers" title="No brokers" />}
        />
      </Card>
      {isUseful && (
        <Card title="Moves" note="The first broker is the preferred leader." isFlush>
          <Table label="Moves" columns={columns} rows={moves} keyOf={moveName} />
        </Card>
      )}
    </>
  );
}

function StartDialog({ plan }: { plan: ShownPlan }): ReactNode {
  const [rate, setRate] = useState("");
  const isValid = rate === "" || (/^\d{1,6}(\.\d{1,3})?$/.test(rate) && +rate > 0);
  const throttle = rate === "" || !isValid ? null : Math.round(+rate * 1_000_000);
  const total = bytesOf(plan.moves);
  const start = async (): Promise<string> => {
    const view = location.hash;
    const call = api.brokers["start-moves"].$post({ json: { plan: plan.id, throttle } });
    const { started, refused } = await json(call);
    if (location.hash === view) navigate("brokers");
    const rest = refused > 0 ? ` The cluster refused ${count(refused)}.` : "";
    return `Started ${counted(started, "move")}.${rest}`;
  };
  const hint =
    throttle === null
      ? "Such as 20 or 0.5. Without one, Ottla slows down when producers are delayed; Apache Kafka does not."
      : `Copying takes at least ${duration((1_000 * total) / plan.after.length / throttle)}. ` +
        "This replaces any throttle that the brokers have, and is removed afterwards.";
  return (
    <ActionDialog
      title={`Move ${counted(plan.moves.length, "partition")}`}
      verb="Start"
      run={start}
      isReady={isValid}
      command={isValid ? moveCommand(plan.drain, throttle) : null}
    >
      <p>
        The brokers copy {bytes(total)} while clients keep working. The moves continue if you close this page.
      </p>
      <Field label="Throttle, in MB/s per broker" hint={hint}>
        <Input
          inputMode="decimal"
          placeholder="none"
          aria-invalid={!isValid}
          value={rate}
          onChange={setRate}
        />
      </Field>
    </ActionDialog>
  );
}
