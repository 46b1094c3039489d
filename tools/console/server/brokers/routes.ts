// The API that rebalances and drains brokers. plans.ts makes a plan and remembers it, mover.ts hands
// it to the cluster and tidies up afterwards, and progress.ts reads from the cluster what is moving.
import { Hono } from "hono";
import type { ConsoleContext } from "../context.ts";
import { body, list, nullable, text, whole } from "../input.ts";
import { Mover } from "./mover.ts";
import { Plans } from "./plans.ts";
import { MovesWatch } from "./progress.ts";

export function brokersRoutes(context: ConsoleContext) {
  const mover = (): Mover => context.shared(Mover);
  const watch = (): MovesWatch => context.shared(MovesWatch);
  const outdate = (): void => watch().outdate();
  return new Hono()
    .get("/brokers/moves", async (c) => {
      // Taken first, so that an outcome never appears beside older progress.
      const run = mover().run;
      const reading = await watch().read();
      return c.json({ ...reading, data: { ...reading.data, run } });
    })
    .post("/read/brokers/plan", body({ drain: list(whole(0, 2 ** 31 - 1), 1_000) }), async (c) =>
      c.json(await context.shared(Plans).make([...new Set(c.req.valid("json").drain)])),
    )
    .post("/brokers/start-moves", body({ plan: text(100), throttle: nullable(whole(1)) }), async (c) => {
      const { plan, throttle } = c.req.valid("json");
      return c.json(await mover().start(context.shared(Plans).get(plan), throttle).finally(outdate));
    })
    .post("/brokers/cancel-moves", body({}), async (c) => c.json(await mover().cancel().finally(outdate)))
    .post("/brokers/remove-throttle", body({}), async (c) => {
      await mover().removeThrottle().finally(outdate);
      return c.json({});
    });
}
