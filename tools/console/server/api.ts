// The console's API. Each folder beside this file holds the routes of one part of the menu. They get
// a ConsoleContext, check their input with input.ts, poll through source.ts, and throw to report a problem.
// Route functions leave their return type to inference, because the pages take their types from it.
import { Hono } from "hono";
import { bodyLimit } from "hono/body-limit";
import { accessRoutes } from "./access/routes.ts";
import { benchmarkRoutes } from "./benchmark/routes.ts";
import { brokersRoutes } from "./brokers/routes.ts";
import { clusterRoutes } from "./cluster/routes.ts";
import { connectRoutes } from "./connect/routes.ts";
import type { ConsoleContext } from "./context.ts";
import { failoverRoutes } from "./failover/routes.ts";
import { groupsRoutes } from "./groups/routes.ts";
import { guard } from "./guard.ts";
import { ProblemError, problemOf, problemStatus } from "./problem.ts";
import { fieldRoutes } from "./records/field-routes.ts";
import { recordsRoutes } from "./records/routes.ts";
import { writeRoutes } from "./records/write-routes.ts";
import { samplesRoutes } from "./samples/routes.ts";
import { schemasRoutes } from "./schemas/routes.ts";
import { sessionRoutes } from "./session.ts";
import { streamsRoutes } from "./streams/routes.ts";
import { topicsRoutes } from "./topics/routes.ts";
import { transactionsRoutes } from "./transactions/routes.ts";

/** Enough for a record of 24 MiB in base64. */
export const bodyBytesMax = 33 * 1024 * 1024;

function routes(context: ConsoleContext) {
  return new Hono()
    .route("/", sessionRoutes(context))
    .route("/", clusterRoutes(context))
    .route("/", brokersRoutes(context))
    .route("/", failoverRoutes(context))
    .route("/", topicsRoutes(context))
    .route("/", recordsRoutes(context))
    .route("/", writeRoutes(context))
    .route("/", fieldRoutes(context))
    .route("/", schemasRoutes(context))
    .route("/", groupsRoutes(context))
    .route("/", benchmarkRoutes(context))
    .route("/", samplesRoutes(context))
    .route("/", streamsRoutes(context))
    .route("/", connectRoutes(context))
    .route("/", transactionsRoutes(context))
    .route("/", accessRoutes(context));
}

export type Api = ReturnType<typeof routes>;

export function createApi(context: ConsoleContext): Hono {
  const tooLarge = (): never => {
    throw new ProblemError("invalid", `The body may have at most ${bodyBytesMax} bytes.`);
  };
  return new Hono()
    .use(guard(context.options), bodyLimit({ maxSize: bodyBytesMax, onError: tooLarge }))
    .route("/api", routes(context))
    .notFound((c) => c.json({ kind: "missing", message: "This console has no such route." }, 404))
    .onError((error, c) => {
      const problem = problemOf(error);
      if (problem.kind === "bug") context.options.onBug(error);
      return c.json(problem, problemStatus[problem.kind]);
    });
}
