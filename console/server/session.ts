// adapter: tells the pages what this console may do, and how to spell commands for its cluster.
import { Hono } from "hono";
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

export function sessionRoutes({ options }: ConsoleContext) {
  const { connection, isReadOnly, dev, connect, commandLine } = options;
  const session: Session = {
    bootstrap: connection.bootstrap,
    isReadOnly,
    isDev: dev !== null,
    connect: connect && { url: connect.url, mayEdit: connect.mayEdit },
    commandLine,
  };
  return new Hono().get("/session", (c) => c.json(session));
}
