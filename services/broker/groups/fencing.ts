// shell: keeps a deposed coordinator from fencing a static member. FENCED_INSTANCE_ID ends a consumer for
// good, and a broker that was paused may still know only that consumer's predecessor.
import { CoordinatorFullError } from "../../../cluster/coordinator/shard/shard-store.ts";
import { BrokerError } from "../../../proto/errors.ts";
import type { BrokerDeps } from "../deps.ts";

type Handler<Request, Context, Response> = (
  deps: BrokerDeps,
  request: Request,
  context: Context,
) => Promise<Response>;

/** The handler rejects with NOT_COORDINATOR or COORDINATOR_NOT_AVAILABLE if it cannot prove that it leads. */
export function fencingOnlyAsLeader<Request extends { readonly groupId: string }, Context, Response>(
  handle: Handler<Request, Context, Response>,
): Handler<Request, Context, Response> {
  return (deps, request, context) =>
    handle(deps, request, context).catch(async (error: unknown) => {
      if (error instanceof BrokerError && error.errorName === "FENCED_INSTANCE_ID")
        await deps.groups
          .shardFor(request.groupId)
          .proveLeadership()
          .catch((failure) => Promise.reject(failure instanceof CoordinatorFullError ? error : failure));
      throw error;
    });
}
