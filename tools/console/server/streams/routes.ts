// The API of the Streams pages. Everything comes from the brokers: the group's member data, and its
// offsets with their metadata. The console never calls an instance.
import { Hono } from "hono";
import type { ConsoleContext } from "../context.ts";
import { query, text } from "../input.ts";
import { Sources } from "../source.ts";
import { type ApplicationView, applicationView } from "./application-view.ts";
import { StreamsState } from "./applications.ts";

export function streamsRoutes(context: ConsoleContext) {
  const { admin } = context;
  const { progress, list } = context.shared(StreamsState);
  const views = new Sources(async (name): Promise<ApplicationView> => {
    const [[lags], offsets] = await Promise.all([admin.groupLags([name]), admin.listGroupOffsets(name)]);
    const flowOf = progress.observe(name, lags!.partitions, performance.now());
    const hasData = lags!.group?.type === "classic" && lags!.group.members.length > 0;
    const [infos, orders] = hasData
      ? await Promise.all([admin.assignorData(name), admin.assignorData(name, { of: "assignment" })])
      : [new Map(), new Map()];
    return applicationView({ lags: lags!, offsets, infos, orders }, flowOf);
  });
  return new Hono()
    .get("/streams/list", async (c) => c.json(await list.read()))
    .get("/streams/application", query({ name: text() }), async (c) =>
      c.json(await views.read(c.req.valid("query").name)),
    );
}
