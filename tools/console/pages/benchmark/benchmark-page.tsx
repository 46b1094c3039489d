// The Benchmark page: the console's latest run while it is plotted, or a saved result.
import "./benchmark.css";
import { type ReactNode, useRef, useState } from "react";
import type { BenchmarkResult } from "../../server/benchmark/result.ts";
import type { RunStatus } from "../../server/benchmark/run.ts";
import { api, asProblem, json } from "../api/client.ts";
import { refreshPage, usePolled } from "../api/polling.ts";
import { useSession } from "../api/session.ts";
import { DialogButton } from "../ui/action.tsx";
import { count } from "../ui/amounts.ts";
import { Command } from "../ui/command.tsx";
import { Button } from "../ui/controls.tsx";
import { Badge, Card, Empty, Notice, Page } from "../ui/layout.tsx";
import { Loading, ProblemNotice } from "../ui/loaded.tsx";
import { Text } from "../ui/text.tsx";
import { toast } from "../ui/toasts.tsx";
import { PlanDialog } from "./plan-dialog.tsx";
import { Results } from "./results.tsx";

/** A file that was opened: its result, or why it has none. */
interface Opened {
  readonly name: string;
  readonly result: BenchmarkResult | string;
}

const fileBytesMax = 8_000_000;

async function read(file: File): Promise<Opened["result"]> {
  if (file.size > fileBytesMax) return "It is larger than 8 MB, so it is not a benchmark result.";
  try {
    return await json(api.read.benchmark.result.$post({ json: { json: await file.text() } }));
  } catch (error) {
    return asProblem(error).message;
  }
}

async function download({ startedMs }: RunStatus): Promise<void> {
  const response = await api.benchmark.file.$get({ query: { startedMs: String(startedMs) } });
  const link = document.createElement("a");
  link.href = URL.createObjectURL(await response.blob());
  link.download = `benchmark-${new Date(startedMs).toISOString().slice(0, 19).replaceAll(":", "")}Z.json`;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 10_000);
}

const report = (error: unknown): void => toast(asProblem(error));

export function BenchmarkPage(): ReactNode {
  const { isDev } = useSession();
  const polled = usePolled(["benchmark"], () => api.benchmark.status.$get(), {
    everyMs: 700,
    isEnabled: isDev,
  });
  const run = polled.data?.run ?? null;
  const isActive = run?.state === "running" || run?.state === "cancelling";
  const [opened, setOpened] = useState<Opened | null>(null);
  const picker = useRef<HTMLInputElement>(null);
  const chosen = useRef<File>(undefined);
  const open = async (input: HTMLInputElement): Promise<void> => {
    const file = input.files?.[0];
    chosen.current = file;
    // So that the same file can be chosen again.
    input.value = "";
    const result = file && (await read(file));
    if (result && chosen.current === file) setOpened({ name: file.name, result });
  };
  const actions = (
    <>
      <input ref={picker} type="file" accept=".json" hidden onChange={({ target }) => void open(target)} />
      {opened === null && run?.state === "done" && (
        <Button icon="download" onClick={() => void download(run).catch(report)}>
          Download
        </Button>
      )}
      <Button onClick={() => picker.current!.click()}>Open a result</Button>
      {isDev && (
        <DialogButton
          variant="primary"
          icon="play"
          disabled={isActive}
          dialog={<PlanDialog last={run?.plan} onStarted={() => setOpened(null)} />}
        >
          New benchmark
        </DialogButton>
      )}
    </>
  );
  const isKnown = !isDev || polled.data !== undefined;
  return (
    <Page title="Benchmark" actions={actions} status={isActive && <Badge tone="info">Running</Badge>}>
      {polled.error && <ProblemNotice problem={asProblem(polled.error)} />}
      {opened && <Saved opened={opened} onClose={() => setOpened(null)} />}
      {!opened && run && <Run run={run} />}
      {!opened && !run && (isKnown ? <NoRun isDev={isDev} /> : polled.errorUpdateCount === 0 && <Loading />)}
    </Page>
  );
}

function NoRun({ isDev }: { isDev: boolean }): ReactNode {
  const flags = ["--list", "1,6,24,96", "--ottla-warmup", "30", "--save", "result.json"];
  return (
    <Card>
      <Empty icon="benchmark" title="How do partitions affect throughput and latency?">
        {isDev
          ? "A benchmark writes to this cluster as fast as it can, once for each partition count, and " +
            "plots the results as they arrive."
          : "The console runs benchmarks only on a cluster of ottla dev. This command puts this cluster " +
            "under full load and saves a result that you can open here."}
      </Empty>
      {!isDev && <Command command={{ name: ["bench", "partitions"], flags }} />}
    </Card>
  );
}

function Saved({ opened: { name, result }, onClose }: { opened: Opened; onClose: () => void }): ReactNode {
  const close = (
    <Button isSmall onClick={onClose}>
      Close
    </Button>
  );
  const isRefused = typeof result === "string";
  return (
    <>
      <Notice
        tone={isRefused ? "bad" : "info"}
        title={<Text>{isRefused ? `Cannot open ${name}.` : name}</Text>}
        actions={close}
      >
        {isRefused ? <Text>{result}</Text> : "is a saved result. It may come from another cluster."}
      </Notice>
      {!isRefused && <Results {...result} />}
    </>
  );
}

function Run({ run }: { run: RunStatus }): ReactNode {
  const { state, plan, measured, startedMs, recordsPerSecond } = run;
  const cancel = (): void =>
    void api.benchmark.cancel.$post({ json: { startedMs } }).then(refreshPage, report);
  const done = `${measured.length} of ${plan.partitions.length} measured`;
  const step = run.step.replace(/^Ottla, /, "");
  const rate = recordsPerSecond === null ? "" : `, ${count(recordsPerSecond)} records/s`;
  return (
    <>
      {(state === "running" || state === "cancelling") && (
        <Card
          title={done}
          note={<Text>{state === "running" ? step + rate : "stopping and deleting its topic"}</Text>}
          actions={
            <Button changes isSmall icon="close" disabled={state !== "running"} onClick={cancel}>
              Cancel
            </Button>
          }
        >
          <progress
            className="progress-bar benchmark-progress"
            aria-label="Progress"
            value={measured.length}
            max={plan.partitions.length}
          />
        </Card>
      )}
      {state === "cancelled" && (
        <Notice tone="info" title="Cancelled.">
          {done}.
        </Notice>
      )}
      {run.failure !== null && (
        <Notice tone="bad" title="The benchmark failed.">
          <Text isMultiline>{run.failure}</Text>
        </Notice>
      )}
      {run.mayHaveLeftTopics && (
        <Notice tone="warning" title="Its topic may still exist.">
          The console deletes it as soon as the cluster allows.
        </Notice>
      )}
      {(measured.length > 0 || state === "running") && (
        <>
          <Results measured={measured} planned={plan.partitions} setup={run.setup} />
          <p className="muted">
            The brokers, the load generator and this console share one machine and one disk, and each point is
            measured once. Compare the points with each other; they do not predict a production cluster.
          </p>
        </>
      )}
    </>
  );
}
