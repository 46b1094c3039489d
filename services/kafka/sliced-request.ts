// shell: serves a request with a long list in slices, over several turns. The results of each slice are
// encoded at once, so the heap never holds all of them: the settings of 20,000 topics are 700,000 objects.
import { limits } from "../../base/limits.ts";
import { BrokerError } from "../../proto/errors.ts";
import { type ApiDefinition, replaceNewErrors } from "../../proto/kafka/api.ts";
import { EncodedList } from "../../proto/kafka/compile.ts";
import type { Slices } from "./request-items.ts";
import type { ConnectionTurns } from "./turns.ts";

interface SlicedRequest {
  readonly api: ApiDefinition;
  readonly version: number;
  readonly slices: Slices;
  readonly turns: ConnectionTurns;
  /** Calls the handler. Returns its response, or a promise of it. */
  serve(request: unknown): unknown;
  isAbandoned(): boolean;
}

/** Resolves with the response, or with null if the client has gone. Rejects if a slice fails as a whole. */
export async function serveInSlices(sliced: SlicedRequest): Promise<unknown> {
  const { api, version, slices, turns, serve } = sliced;
  const results = new EncodedList(api.response, version, slices.results);
  let first: object | null = null;
  for (const request of slices.requests) {
    if (sliced.isAbandoned()) return null;
    // The first slice waits too: the caller counts the time until this returns against the client's quota.
    const mustWait = first === null || turns.isOver;
    const response = (await (mustWait ? turns.later(() => serve(request)) : serve(request))) as object;
    replaceNewErrors(api, version, response);
    results.add((response as Record<string, unknown[]>)[slices.results]!);
    first ??= response;
    if (results.bytes > limits.slicedResponseBytesMax) {
      const text = `the response has over ${limits.slicedResponseBytesMax} bytes; ask for fewer items`;
      throw new BrokerError("POLICY_VIOLATION", text);
    }
  }
  return { ...first, [slices.results]: results };
}
