// shell: makes the changes of each connector one at a time, on the group's leader.
import type { Herder } from "../runtime/herder.ts";
import { ApiError, type ApiRequest, type ApiResponse, flagOf } from "./api-error.ts";

export const conflict = "Cannot complete request because of a conflicting operation (e.g. worker rebalance)";

/** A worker answers requests before it has joined its group. Changes wait this long for that. */
const joinMs = 10_000;

export interface ChangesDeps {
  readonly herder: Herder;
  /** Sends the request to another worker. */
  readonly send: (url: string, request: ApiRequest) => Promise<ApiResponse>;
}

export function forwarded(request: ApiRequest, again: boolean): ApiRequest {
  const url = new URL(request.path, "http://worker");
  url.searchParams.set("forward", String(again));
  return { ...request, path: url.pathname + url.search };
}

export class Changes {
  readonly #deps: ChangesDeps;
  /** The last change of each connector that has any in progress. */
  readonly #queues = new Map<string, Promise<unknown>>();

  constructor(deps: ChangesDeps) {
    this.#deps = deps;
  }

  /** Runs `change` after the connector's earlier changes on the leader. Other workers forward it. */
  async run(request: ApiRequest, name: string, change: () => Promise<ApiResponse>): Promise<ApiResponse> {
    const { herder } = this.#deps;
    if (!herder.isLeader && !herder.isReady)
      await herder.until(() => herder.isReady || herder.leaderProblem !== null, joinMs);
    if (!herder.isLeader) return await this.#forward(request);
    const queued = Promise.allSettled([this.#queues.get(name)]).then(async () => {
      // A new leader may not have read its predecessor's last change.
      await herder.state.readConfigs();
      if (!herder.isLeader) throw new ApiError(409, conflict);
      return await change();
    });
    this.#queues.set(name, queued);
    try {
      return await queued;
    } finally {
      if (this.#queues.get(name) === queued) this.#queues.delete(name);
    }
  }

  async #forward(request: ApiRequest): Promise<ApiResponse> {
    const forward = flagOf(request.query, "forward");
    if (forward === false) throw new ApiError(409, conflict);
    const { leaderUrl, leaderProblem } = this.#deps.herder;
    // A request is forwarded at most twice, in case the leader has just changed.
    if (leaderUrl !== null) return await this.#deps.send(leaderUrl, forwarded(request, forward === null));
    const reason = leaderProblem ?? "likely because a rebalance was underway";
    throw new ApiError(409, `Cannot complete request momentarily due to no known leader URL, ${reason}.`);
  }
}
