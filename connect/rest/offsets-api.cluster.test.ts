// test: the offsets routes in a group whose workers do not all have the same connectors.
import { expect, it } from "vitest";
import { Cluster } from "../../testing/index.ts";
import { sink } from "../connector.ts";
import { ConnectWorker } from "../worker.ts";

it("a worker that lacks a sink refuses its offsets instead of treating it as a source", async () => {
  await using stack = new AsyncDisposableStack();
  const cluster = stack.use(await Cluster.start({ brokers: 1 }));
  const settings = {
    "bootstrap.servers": cluster.bootstrap,
    "group.id": "mixed",
    "offset.storage.partitions": 1,
    "status.storage.partitions": 1,
    listeners: "http://127.0.0.1:0",
  };
  const start = async (connectors = {}): Promise<ConnectWorker> =>
    stack.adopt(await ConnectWorker.start({ settings, tasks: "here", connectors }), (worker) =>
      worker.close(),
    );
  const having = await start({ mine: sink({ write: () => {} }) });
  const config = { name: "a", "connector.class": "mine", topics: "t" };
  await having.put({ name: "a", config, initialState: "STOPPED" });
  const lacking = await start();
  const offsetsAt = async ({ localUrl }: ConnectWorker): Promise<unknown> =>
    await (await fetch(`${localUrl}/connectors/a/offsets`)).json();
  await expect.poll(() => offsetsAt(having)).toEqual({ offsets: [] });
  await expect
    .poll(() => offsetsAt(lacking))
    .toEqual({ error_code: 400, message: expect.stringContaining("does not have mine") });
});
