// The pod of `ottla failover --helm`. It writes, measures and verifies inside Kubernetes, where the brokers'
// addresses work. It has no rights there, so it asks the command to make brokers fail.
import { createInterface } from "node:readline";
import { messageOf } from "../../../base/message-of.ts";
import { pollUntil } from "../../operations/canary/failover.ts";
import { notReady } from "../launch/broker-process.ts";
import { connectionOf } from "../options/connection.ts";
import { httpAccessOf } from "../options/http-access.ts";
import { isUsageError } from "../usage-error.ts";
import type { FromPod, PodAction, ReleaseAccess, RunPlan, ToPod } from "./helm-messages.ts";
import { runFailovers } from "./run.ts";
import type { FailingBrokers } from "./target.ts";

/** Kubernetes waits up to five minutes before it restarts a container that keeps ending. */
const readyMs = 420_000;
const interrupted = new AbortController();
let answer = Promise.withResolvers<string | null>();

const send = (message: FromPod): void => console.log(JSON.stringify(message));

async function request(kind: PodAction, id: number): Promise<void> {
  answer = Promise.withResolvers();
  send({ kind, id, version: 2 });
  const error = await answer.promise;
  if (error !== null) throw new Error(error);
}

async function run({ name, nodes, flags }: ReleaseAccess, plan: RunPlan): Promise<void> {
  const brokers: FailingBrokers = {
    name,
    nodes,
    prepare: (id) => request("prepare", id),
    fail: (id) => request("fail", id),
    repair: async (id) => {
      await request("repair", id);
      const { http } = nodes.find((node) => node.id === id)!;
      await pollUntil(`broker ${id} is ready`, readyMs, async () => (await notReady(http)) === null);
    },
  };
  const report = await runFailovers(brokers, {
    ...plan,
    flags,
    connection: connectionOf(flags),
    httpAccess: await httpAccessOf(flags),
    signal: interrupted.signal,
    progress: (text) => send({ kind: "progress", text }),
    onBrokerDown: () => {},
  });
  send({ kind: "report", report });
}

for await (const line of createInterface(process.stdin)) {
  const message = JSON.parse(line) as ToPod;
  if (message.kind === "done") answer.resolve(message.error);
  else if (message.kind === "interrupt") interrupted.abort();
  else {
    run(message.release, message.plan).catch((error: unknown) =>
      send({ kind: "error", text: messageOf(error), isUsage: isUsageError(error) }),
    );
  }
}
// The command has its result, or is gone.
process.exit();
