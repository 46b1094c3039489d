// The API of the Connect pages. Each route makes fixed calls to the worker chosen in workers.ts.
import { Hono } from "hono";
import type { Control } from "../../commands/connect.ts";
import type { ConsoleContext } from "../context.ts";
import { body, flag, list, nullable, object, oneOf, optional, query, text } from "../input.ts";
import { ProblemError } from "../problem.ts";
import { type Connectors, controls, type Draft, type Verdict } from "./connectors.ts";
import { Workers } from "./workers.ts";

const name = text(1_000);
/** The Connect cluster that the page showed. */
const cluster = optional(text());
const draft = {
  cluster,
  name,
  isNew: flag,
  revision: optional(text(64)),
  changes: list(object({ name, value: nullable(text()) }), 500),
};

export function connectRoutes(context: ConsoleContext) {
  const { connect, dev } = context.options;
  const workers = context.shared(Workers);
  const requireConnectors = (): Promise<Connectors> => workers.connectors();
  const { connectorList: all, views, offsets, logs } = workers;
  /** A change that fails may still have been made. */
  const changing = <T>(one: string, change: Promise<T>): Promise<T> =>
    change.finally(() => {
      all.outdate();
      for (const sources of [views, offsets, logs]) sources.outdate(one);
    });
  /** Validation alone makes the worker read files and call URLs. */
  const submit = async (
    given: Draft & { cluster?: string | undefined },
    isSaved: boolean,
  ): Promise<Verdict> => {
    const connectors = await workers.connectorsOf(given.cluster);
    if (connect?.mayEdit ?? dev !== null) return await connectors.submit(given, isSaved);
    throw new ProblemError(
      "denied",
      "To create and edit connectors, start the console with --connect URL and --edit-connectors.",
    );
  };
  return new Hono()
    .get("/connect/workers", async (c) => c.json(await workers.search.read()))
    .get("/connect/list", async (c) => c.json(await all.read()))
    .get("/connect/connector", query({ name }), async (c) =>
      c.json(await views.read(c.req.valid("query").name)),
    )
    .get("/connect/offsets", query({ name }), async (c) =>
      c.json(await offsets.read(c.req.valid("query").name)),
    )
    .get("/connect/logs", query({ name }), async (c) => c.json(await logs.read(c.req.valid("query").name)))
    .get("/connect/plugins", async (c) => c.json(await (await requireConnectors()).plugins.list.read()))
    .get("/connect/options", query({ name }), async (c) =>
      c.json(await (await requireConnectors()).plugins.options.read(c.req.valid("query").name)),
    )
    .post(
      "/connect/control",
      body({ name, cluster, control: oneOf(Object.keys(controls) as Control[]) }),
      async (c) => {
        const given = c.req.valid("json");
        const connectors = await workers.connectorsOf(given.cluster);
        await changing(given.name, connectors.control(given.name, given.control));
        return c.json({});
      },
    )
    .post("/connect/manage", body({ cluster: text() }), async (c) => {
      await workers.manage(c.req.valid("json").cluster);
      return c.json({});
    })
    .post("/connect/validate", body(draft), async (c) => c.json(await submit(c.req.valid("json"), false)))
    .post("/connect/save", body(draft), async (c) => {
      const given = c.req.valid("json");
      return c.json(await changing(given.name, submit(given, true)));
    });
}
