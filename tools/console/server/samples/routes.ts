// Sample traffic on a dev cluster: `ottla demo traffic` as a child of the console.

import { Hono } from "hono";
import { findSampleData, findSampleTopics, removeSampleData } from "../../../operations/sample-data.ts";
import { sampleGroups } from "../../../operations/tool-topics.ts";
import { trafficCommand } from "../../commands/cluster.ts";
import type { ChildCommand } from "../benchmark/runner.ts";
import { checkDevCluster } from "../cluster/dev-identity.ts";
import { current, peek } from "../cluster/peek.ts";
import type { ConsoleContext } from "../context.ts";
import { body, list, text } from "../input.ts";
import { ProblemError } from "../problem.ts";
import { Source } from "../source.ts";

/** Topics of the cluster itself, of the canary and of a benchmark. */
const toolTopic = /^(__|bench-\d+-\d+$)/;

class Traffic {
  /** Why it ended on its own. */
  failure: string | null = null;
  #child: ChildCommand | null = null;
  #stopped: ChildCommand | null = null;
  readonly #context: ConsoleContext;

  constructor(context: ConsoleContext) {
    this.#context = context;
    context.onClose(() => this.stop());
  }

  get isRunning(): boolean {
    return this.#child !== null;
  }

  start(): void {
    const { options, closing } = this.#context;
    if (this.#child !== null || closing.aborted) return;
    const child = options.runCommand!(trafficCommand);
    this.#child = child;
    this.failure = null;
    void child.ended.then(({ reason }) => {
      this.#child = null;
      if (this.#stopped !== child) this.failure = reason;
    });
  }

  async stop(): Promise<void> {
    this.failure = null;
    this.#stopped = this.#child;
    await this.#child?.stop();
  }
}

export function samplesRoutes(context: ConsoleContext) {
  const traffic = new Traffic(context);
  const admin = context.newAdmin();
  const topics = new Source(async () => {
    const names = (await admin.listTopics()).map(({ name }) => name);
    const { topics: own } = await findSampleTopics(admin, names);
    const hasUserTopics = names.some((name) => !own.includes(name) && !toolTopic.test(name));
    return { hasSamples: own.length > 0, hasUserTopics };
  });
  // All of them, because a single member that could not leave in time stays until its session ends.
  const haveMembers = new Source(async () =>
    (await admin.describeGroups(Object.values(sampleGroups))).every(({ members }) => members.length > 0),
  );
  let isRemoving = false;
  return new Hono()
    .use("/samples/*", async (_, next) => {
      if (context.options.runCommand === null)
        throw new ProblemError("unsupported", "Sample traffic is only offered on a cluster of ottla dev.");
      await next();
    })
    .get("/samples/status", async (c) => {
      // The traffic can be stopped while the cluster is down.
      const found = await topics.read().catch(() => null);
      const { isRunning, failure } = traffic;
      const mayRunElsewhere = !isRunning && failure === null && found?.data.hasSamples === true;
      const isElsewhere = mayRunElsewhere && current(await peek(haveMembers)) === true;
      return c.json({ isRunning, isElsewhere, failure, topics: found?.data ?? null });
    })
    .get("/samples/data", async (c) => c.json(await findSampleData(admin)))
    .post("/samples/start", async (c) => {
      await checkDevCluster(context);
      if (isRemoving) throw new ProblemError("conflict", "The sample data is being removed.");
      traffic.start();
      return c.json({});
    })
    .post("/samples/stop", async (c) => {
      await traffic.stop();
      topics.outdate();
      return c.json({});
    })
    .post(
      "/samples/remove",
      body({ topics: list(text(249), 10), groups: list(text(249), 10) }),
      async (c) => {
        await checkDevCluster(context);
        if (traffic.isRunning || isRemoving)
          throw new ProblemError("conflict", "The sample traffic is running or being removed.");
        const shown = c.req.valid("json");
        isRemoving = true;
        try {
          const found = await findSampleData(admin);
          await removeSampleData(admin, {
            topics: found.topics.filter((name) => shown.topics.includes(name)),
            groups: found.groups.filter((name) => shown.groups.includes(name)),
          });
          traffic.failure = null;
        } finally {
          isRemoving = false;
          topics.outdate();
        }
        return c.json({});
      },
    );
}
