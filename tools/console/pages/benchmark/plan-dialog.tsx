// The dialog that starts a benchmark.
import { type ReactNode, useState } from "react";
import {
  type BenchmarkPlan,
  benchmarkCommand,
  planLimits,
  planOf,
  pointsMax,
} from "../../commands/benchmark.ts";
import { api } from "../api/client.ts";
import { ActionDialog } from "../ui/action.tsx";
import { count, duration } from "../ui/amounts.ts";
import { Field, Input, Select } from "../ui/controls.tsx";

const usual: BenchmarkPlan = {
  partitions: [1, 6, 24, 96],
  seconds: 3,
  warmupSeconds: 10,
  recordBytes: 1_000,
  acks: "all",
};

/** Creating, warming up, counting and deleting a topic, roughly. */
const aroundSeconds = 3;

interface PlanDialogProps {
  readonly last: BenchmarkPlan | undefined;
  readonly onStarted: () => void;
}

export function PlanDialog({ last = usual, onStarted }: PlanDialogProps): ReactNode {
  const [fields, setFields] = useState({
    partitions: last.partitions.join(", "),
    seconds: String(last.seconds),
    warmupSeconds: String(last.warmupSeconds),
    recordBytes: String(last.recordBytes),
    acks: last.acks,
  });
  const read = planOf(fields);
  const plan = typeof read === "string" ? null : read;
  const field = (name: keyof typeof planLimits, label: string, lead = ""): ReactNode => (
    <Field
      label={label}
      hint={`${read === name ? "Not valid. " : ""}${lead}${planLimits[name].map(count).join(" to ")}`}
    >
      <Input
        aria-invalid={read === name}
        value={fields[name]}
        onChange={(text) => setFields({ ...fields, [name]: text })}
      />
    </Field>
  );
  const run = async (): Promise<string> => {
    await api.benchmark.start.$post({ json: { ...plan!, partitions: [...plan!.partitions] } });
    onStarted();
    return "The benchmark has started.";
  };
  const seconds = plan && plan.warmupSeconds + plan.partitions.length * (plan.seconds + aroundSeconds);
  return (
    <ActionDialog
      title="New benchmark"
      verb="Run"
      isReady={plan !== null}
      command={plan && benchmarkCommand(plan)}
      run={run}
    >
      {field("partitions", "Partition counts", `Up to ${pointsMax} counts, each from `)}
      <div className="fields">
        {field("seconds", "Seconds per count")}
        {field("warmupSeconds", "Warm-up seconds")}
        {field("recordBytes", "Record bytes")}
      </div>
      <Field label="Acknowledged by">
        <Select<BenchmarkPlan["acks"]>
          options={{ all: "All in-sync replicas (acks=all)", 1: "The leader (acks=1)" }}
          value={fields.acks}
          onChange={(acks) => setFields({ ...fields, acks })}
        />
      </Field>
      <p className="muted">
        {seconds !== null && `It takes about ${duration(seconds * 1_000)}. `}
        Each count gets a temporary topic, which can grow to several gigabytes. Other clients of this cluster
        slow down meanwhile.
      </p>
    </ActionDialog>
  );
}
