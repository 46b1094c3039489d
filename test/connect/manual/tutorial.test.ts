// test: docs/tutorial.md works up to its containers, from the packed package and with a real PostgreSQL.
import { it } from "vitest";
import { freePort } from "../../../base/real/free-ports.ts";
import { Cluster } from "../../../testing/index.ts";
import { blocksBetween, startShop } from "../../manual/tutorial-fixture.ts";
import { skipWhen } from "../../parts/missing.ts";
import { missingPostgres } from "../servers/postgres.ts";

const options = { ...skipWhen(missingPostgres), timeout: 400_000 };

it("the tutorial's shop copies, totals and bills orders, and passes its tests", options, async (test) => {
  await using stack = new AsyncDisposableStack();
  const cluster = stack.use(await Cluster.start({ brokers: 3 }));
  const ports = new Map([[9092, Number(/:(\d+)/.exec(cluster.bootstrap)![1])]]);
  const env = { OTTLA_CONNECT_URL: `http://127.0.0.1:${await freePort()}` };
  const { runner } = await startShop(stack, test, { ports, env });
  await runner.follow(blocksBetween("1.", "6."));
});
