// shell: puts a question to the bootstrap servers. A frozen broker accepts connections but never responds, so
// it must neither delay the others nor keep the process alive.
import type { ClientEnv } from "../../../base/ports/env.ts";
import type { Address } from "../../../base/ports/network.ts";
import { withTimeout } from "../../../base/with-timeout.ts";
import { Connection, type ConnectionSettings } from "../../../client/connection/connection.ts";

/**
 * Each server has `headStartMs` before the next one is asked too. If all fail, this rejects with an
 * AggregateError of their errors, in order.
 */
export async function firstToAnswer<T>(
  env: ClientEnv,
  addresses: readonly Address[],
  { settings, headStartMs }: { readonly settings: ConnectionSettings; readonly headStartMs: number },
  ask: (connection: Connection, address: Address) => Promise<T>,
): Promise<T> {
  const open: Connection[] = [];
  let isOver = false;
  const track = (connection: Connection): void => void (isOver ? connection.close() : open.push(connection));
  const attempts: Promise<T>[] = [];
  try {
    for (const address of addresses) {
      attempts.push(Connection.open(env, address, settings, track).then((one) => ask(one, address)));
      if (headStartMs === 0) continue;
      const isAnswered = Promise.any(attempts).then(
        () => true,
        () => false,
      );
      if (await withTimeout(env.clock, headStartMs, isAnswered, () => false)) break;
    }
    return await Promise.any(attempts);
  } finally {
    isOver = true;
    for (const connection of open) connection.close();
  }
}
