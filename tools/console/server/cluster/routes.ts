// The API of the overview, the brokers' pages and the partition map.
import { Hono } from "hono";
import type { Admin } from "../../../../client/index.ts";
import { isLost } from "../../../operations/status/partition-health.ts";
import type { ConsoleContext } from "../context.ts";
import { body, oneOf, optional, query } from "../input.ts";
import { topicName } from "../topics/names.ts";
import { TopicOwners } from "../topics/owners.ts";
import { ClusterState } from "./cluster-state.ts";
import { MirrorWatch } from "./mirror-watch.ts";
import { OverviewWatch } from "./overview-watch.ts";
import { LeaderMoves, partitionMap } from "./partition-map.ts";
import { ServiceChecks } from "./service-checks.ts";
import { TrafficWatch } from "./traffic.ts";

export function clusterRoutes(context: ConsoleContext) {
  const moves = new LeaderMoves();
  let elector: Admin | undefined;
  return new Hono()
    .get("/cluster/overview", async (c) => c.json(await context.shared(OverviewWatch).read()))
    .get("/cluster/checks", async (c) => c.json(await context.shared(ServiceChecks).read()))
    .get("/cluster/health", async (c) => c.json(await context.shared(OverviewWatch).health()))
    .get("/cluster/traffic", async (c) => c.json(await context.shared(TrafficWatch).read()))
    .get("/cluster/mirrors", async (c) => c.json(await context.shared(MirrorWatch).overview()))
    .get("/cluster/mirror", query({ name: topicName }), async (c) =>
      c.json({ mirror: await context.shared(MirrorWatch).topic(c.req.valid("query").name) }),
    )
    .get("/cluster/map", query({ internal: optional(oneOf(["true", "false"])) }), async (c) => {
      const state = context.shared(ClusterState);
      const [topics, cluster] = await Promise.all([state.topics.read(), state.brokers.read()]);
      moves.see(topics.data, performance.now());
      const hasInternal = c.req.valid("query").internal === "true";
      const marked = await context.shared(TopicOwners).mark(topics.data);
      const shown = await state.withAdding(marked.filter(({ isInternal }) => hasInternal || !isInternal));
      const lostIds = cluster.data.brokers.filter(isLost).map(({ id }) => id);
      return c.json({ ...topics, data: partitionMap(shown, lostIds, moves) });
    })
    .post("/cluster/elect-leaders", body({}), async (c) => {
      elector ??= context.newAdmin();
      const { topics } = context.shared(ClusterState);
      const all = await elector.electLeaders({ election: "preferred" }).finally(() => topics.outdate());
      // Only counts: the controller also names topics that the login may not describe.
      const needed = all.filter(({ error }) => error?.errorName !== "ELECTION_NOT_NEEDED");
      const elected = needed.filter(({ error }) => error === null).length;
      return c.json({ elected, failed: needed.length - elected });
    });
}
