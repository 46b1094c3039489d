// Reports to the pages what this console may do, and how to spell commands for its cluster.
import { Hono } from "hono";
import { peek } from "./cluster/peek.ts";
import { Workers } from "./connect/workers.ts";
import type { ConsoleContext } from "./context.ts";
import type { CommandLine } from "./options.ts";

export interface Session {
  readonly bootstrap: string;
  readonly isReadOnly: boolean;
  /** True for a cluster of `ottla dev`, whose brokers the console can kill and start. */
  readonly isDev: boolean;
  readonly connect: { readonly url: string; readonly mayEdit: boolean } | null;
  readonly commandLine: CommandLine;
}

export function sessionRoutes(context: ConsoleContext) {
  const { connection, isReadOnly, dev, connect, commandLine } = context.options;
  const workers = context.shared(Workers);
  return new Hono().get("/session", async (c) => {
    if (connect === null) await peek(workers.search);
    const { target } = workers;
    const session: Session = {
      bootstrap: connection.bootstrap,
      isReadOnly,
      isDev: dev !== null,
      connect: target && { url: target.url, mayEdit: target.mayEdit },
      commandLine: target === connect ? commandLine : { ...commandLine, connect: ["--url", target!.url] },
    };
    return c.json(session);
  });
}
