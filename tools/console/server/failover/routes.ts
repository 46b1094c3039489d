// The API of the Failover page: incidents, lanes, the canary, and the processes of a dev cluster.
import { Hono } from "hono";
import { pause } from "../../../../base/real/pause.ts";
import { ClusterState } from "../cluster/cluster-state.ts";
import type { ConsoleContext } from "../context.ts";
import { body, digits, flag, oneOf, optional, query, whole } from "../input.ts";
import type { DevBroker, DevControls } from "../options.ts";
import { ProblemError } from "../problem.ts";
import { type Reading, Source } from "../source.ts";
import { Canary, type CanaryStatus } from "./canary.ts";
import { between } from "./history.ts";
import { type Note, notesOf } from "./notes.ts";
import { type Folded, Timelines } from "./timelines.ts";
import type { Wait } from "./waits.ts";

/** Times are by the clock of the console's server. */
export interface Lanes extends Folded {
  readonly nowMs: number;
  readonly fromMs: number;
  readonly toMs: number;
  readonly notes: readonly Note[];
  /** Earlier notes of the window that were left out. */
  readonly omitted: number;
  readonly waits: readonly Wait[];
  readonly canary: CanaryStatus;
}

export interface BrokerNow {
  readonly id: number;
  /** `starting`: a dev cluster's process runs, but does not serve yet. */
  readonly state: "up" | "fenced" | "silent" | "down" | "paused" | "starting";
  readonly isController: boolean;
  /** Of the partitions that the login may describe; null if unknown. */
  readonly leads: number | null;
}

export function failoverRoutes(context: ConsoleContext) {
  const brokers = new Source(() => brokersNow(context), 250);
  return new Hono()
    .get("/failover/brokers", async (c) => c.json(await brokers.read()))
    .get("/failover/incidents", async (c) => c.json(await context.shared(Timelines).folded.read()))
    .get(
      "/failover/lanes",
      // Without `fromMs` the window ends now.
      query({ spanMs: digits(10, 86_400_000), fromMs: optional(digits()) }),
      async (c) => c.json(await lanes(context, c.req.valid("query"))),
    )
    .post("/failover/canary", body({ isOn: flag }), async (c) => {
      await context.shared(Canary).setEnabled(c.req.valid("json").isOn);
      return c.json(context.shared(Canary).status);
    })
    .post("/failover/canary/renew", body({}), async (c) => {
      await context.shared(Canary).renew();
      return c.json(context.shared(Canary).status);
    })
    .route("/", processRoutes(context, brokers));
}

async function lanes(
  context: ConsoleContext,
  window: { spanMs: number; fromMs?: number | undefined },
): Promise<Reading<Lanes>> {
  const timelines = context.shared(Timelines);
  const { data, ...reading } = await timelines.folded.read();
  const { status: canary, waits } = context.shared(Canary);
  const nowMs = Date.now();
  const fromMs = window.fromMs ?? nowMs - window.spanMs;
  const toMs = fromMs + window.spanMs;
  const notes = notesOf(between(timelines.history.events, fromMs, toMs));
  return {
    ...reading,
    data: { ...data, nowMs, fromMs, toMs, ...notes, waits: waits.within(fromMs, toMs), canary },
  };
}

async function brokersNow(context: ConsoleContext): Promise<BrokerNow[]> {
  const cluster = context.shared(ClusterState);
  // The cluster's sources fail or hang during a failover, when this page is most needed.
  const current = <T>(source: Source<T>): Promise<T | null> =>
    Promise.race([
      source.read().then(
        ({ data, problem }) => (problem === null ? data : null),
        () => null,
      ),
      pause(1_000).then(() => null),
    ]);
  const [{ data }, quorum, topics] = await Promise.all([
    cluster.brokers.read(),
    current(cluster.quorum),
    current(cluster.topics),
  ]);
  const processes = context.options.dev?.brokers() ?? [];
  const leads = new Map<number | null, number>();
  for (const { partitions } of topics ?? [])
    for (const { leader } of partitions) leads.set(leader, (leads.get(leader) ?? 0) + 1);
  const ids = new Set([...data.brokers, ...processes].map(({ id }) => id));
  return [...ids]
    .sort((a, b) => a - b)
    .map((id) => {
      const probed = data.brokers.find((one) => one.id === id)?.state ?? "down";
      const state = stateOf(
        probed,
        processes.find((one) => one.id === id),
      );
      const isController = quorum?.leaderId === id && state !== "down" && state !== "paused";
      return { id, state, isController, leads: topics === null ? null : (leads.get(id) ?? 0) };
    });
}

function stateOf(probed: BrokerNow["state"], process: DevBroker | undefined): BrokerNow["state"] {
  if (process === undefined) return probed;
  if (!process.isRunning) return "down";
  if (process.isPaused) return "paused";
  return probed === "down" ? "starting" : probed;
}

const signals = {
  kill: ["SIGKILL", "process-killed"],
  pause: ["SIGSTOP", "process-paused"],
  resume: ["SIGCONT", "process-resumed"],
} as const;

/** Outside a dev cluster these routes do not exist. */
function processRoutes(context: ConsoleContext, brokers: Source<unknown>) {
  const dev = (): DevControls => context.options.dev!;
  return new Hono()
    .use("/failover/processes/*", async (c, next) => (context.options.dev ? await next() : c.notFound()))
    .get("/failover/processes/list", (c) => c.json(dev().brokers()))
    .post(
      "/failover/processes/change",
      body({
        id: whole(),
        action: oneOf(["kill", "pause", "resume", "start", "slow", "slow-disk", "restore-speed"]),
      }),
      async (c) => {
        const { id, action } = c.req.valid("json");
        if (action === "kill") await context.shared(Canary).warmUp();
        const atMs = Date.now();
        if (action === "start") await dev().start(id);
        else if (action === "slow" || action === "slow-disk" || action === "restore-speed") {
          await dev().changeSpeed(id, action);
          context.shared(Timelines).note(id, `process-${action}`, atMs);
        } else {
          const before = dev()
            .brokers()
            .find((one) => one.id === id);
          if (before?.isRunning && action !== "kill" && before.isPaused === (action === "pause"))
            throw new ProblemError(
              "conflict",
              `Broker ${id} is ${before.isPaused ? "already" : "not"} paused.`,
            );
          const [signal, event] = signals[action];
          dev().signal(id, signal);
          context.shared(Timelines).note(id, event, atMs);
        }
        brokers.outdate();
        context.shared(ClusterState).brokers.outdate();
        return c.json({ atMs });
      },
    );
}
