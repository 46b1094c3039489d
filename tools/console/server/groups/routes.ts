// The API of the groups pages. Group ids travel in bodies, because they can be longer than a URL.
import { Hono } from "hono";
import { resetTargets } from "../../commands/groups.ts";
import type { ConsoleContext } from "../context.ts";
import { body, list, nullable, object, oneOf, optional, query, text, whole } from "../input.ts";
import { keyOf, shownMax, topicName } from "../topics/names.ts";
import { SharedClients } from "../topics/shared-clients.ts";
import { DeadLetters } from "./dead-letters.ts";
import { GroupState } from "./group-state.ts";
import { applyReset, previewReset } from "./reset.ts";

const group = text();
const choice = {
  group,
  topic: text(249),
  partitions: text(),
  to: oneOf(resetTargets),
  value: text(1_000_000),
};
const confirmed = {
  group,
  basis: text(64),
  rows: list(object({ topic: topicName, partition: whole(0, 2 ** 31 - 1), new: nullable(whole()) }), 100_000),
};

export function groupsRoutes(context: ConsoleContext) {
  const state = context.shared(GroupState);
  const { changer } = context.shared(SharedClients);
  const letters = context.shared(DeadLetters);
  return new Hono()
    .get("/groups/list", async (c) => c.json(await state.list.read()))
    .get("/groups/worst", async (c) => c.json(await state.worst.read()))
    .get("/groups/of-topic", query({ name: topicName }), async (c) => {
      const reading = await state.readers.read(keyOf([c.req.valid("query").name]));
      return c.json({ ...reading, data: reading.data[0]! });
    })
    .post("/read/groups/of-topics", body({ names: optional(list(topicName, shownMax)) }), async (c) => {
      const reading = await state.readers.read(keyOf(c.req.valid("json").names));
      const data = reading.data.map(({ topic, groups, isComplete }) => ({
        topic,
        count: groups.length,
        isComplete,
        worst: groups[0] ?? null,
        isPartial: !isComplete || groups.some(({ isPartial }) => isPartial),
      }));
      return c.json({ ...reading, data });
    })
    .post("/read/groups/summaries", body({ names: optional(list(group, shownMax)) }), async (c) =>
      c.json(await state.summaries.read(keyOf(c.req.valid("json").names))),
    )
    .post("/read/groups/one", body({ group }), async (c) =>
      c.json(await state.details.read(c.req.valid("json").group)),
    )
    .post("/read/groups/dead-letters", body({ group }), async (c) =>
      c.json(await letters.list(c.req.valid("json").group)),
    )
    .post("/read/groups/redrive", body({ group }), async (c) =>
      c.json(await letters.plan(c.req.valid("json").group, c.req.raw.signal)),
    )
    .post("/groups/redrive", body({ group, accepted: list(text(1_000_000)) }), async (c) =>
      c.json(await letters.send(c.req.valid("json").group, c.req.valid("json").accepted)),
    )
    .post("/read/groups/reset", body(choice), async (c) =>
      c.json(await previewReset(changer, c.req.valid("json"))),
    )
    .post("/groups/reset", body(confirmed), async (c) => {
      await applyReset(changer, c.req.valid("json")).finally(() => state.outdate());
      return c.json({});
    })
    .post("/groups/delete", body({ group }), async (c) => {
      const id = c.req.valid("json").group;
      await changer.deleteGroups([id]).finally(() => state.outdate());
      state.forget(id);
      return c.json({});
    });
}
