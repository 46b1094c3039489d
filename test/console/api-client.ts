// test: starts the console's server in this process, and calls its API with the types that the pages have.
import { hc } from "hono/client";
import { openAccess } from "../../base/real/http-client.ts";
import { startCanary } from "../../tools/cli/watch/canary.ts";
import type { Api } from "../../tools/console/server/api.ts";
import { tokenHeader } from "../../tools/console/server/guard.ts";
import type { ConsoleOptions } from "../../tools/console/server/options.ts";
import { startConsole } from "../../tools/console/server/start.ts";

export const testToken = "token-for-the-tests";

export interface TestConsole extends AsyncDisposable {
  /** Without a path or a final slash. */
  readonly url: string;
  readonly api: ReturnType<typeof hc<Api>>;
  readonly options: ConsoleOptions;
}

/** Disposing of it throws if the console has reported a bug. */
export async function testConsole(
  given: Partial<ConsoleOptions> & Pick<ConsoleOptions, "connection">,
): Promise<TestConsole> {
  const bugs: unknown[] = [];
  const cluster = ["--bootstrap", given.connection.bootstrap];
  const options: ConsoleOptions = {
    host: "127.0.0.1",
    port: 0,
    tls: null,
    allowedHosts: [],
    token: testToken,
    isReadOnly: false,
    // No port is guessed: another test's server could be there.
    http: [],
    httpAccess: openAccess,
    connect: null,
    standaloneUrl: null,
    dev: null,
    runCommand: null,
    commandLine: { program: ["ottla"], cluster, data: [], connect: [] },
    startCanary,
    builtIns: async () => (await import("../../connect/connectors/known-connectors.ts")).knownConnectors,
    pages: null,
    onBug: (error) => void bugs.push(error),
    ...given,
  };
  const running = await startConsole(options);
  const url = `http://127.0.0.1:${running.port}`;
  const headers = { [tokenHeader]: options.token, "content-type": "application/json" };
  return {
    url,
    api: hc<Api>(`${url}/api`, { headers }),
    options,
    async [Symbol.asyncDispose]() {
      await running.close();
      if (bugs.length > 0) throw new AggregateError(bugs, `the console reported: ${bugs.join("; ")}`);
    },
  };
}
