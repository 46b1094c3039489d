// Polls the API while a page is visible, and keeps the last response when a poll fails.

import { QueryCache, QueryClient, type UseQueryResult, useQuery } from "@tanstack/react-query";
import type { Health } from "../../server/cluster/health.ts";
import { ApiError, api, json } from "./client.ts";

export const queryClient: QueryClient = new QueryClient({
  // The browser's idea of being offline says nothing about a server on this machine.
  defaultOptions: {
    queries: { retry: false, networkMode: "always", gcTime: 60_000 },
    mutations: { networkMode: "always" },
  },
  queryCache: new QueryCache({
    onError(error, { queryKey }) {
      // The server has been restarted with a new token: the frame asks for it.
      if (error instanceof ApiError && error.kind === "token" && queryKey[0] !== "session")
        void queryClient.invalidateQueries({ queryKey: ["session"] });
    },
  }),
});

export type Polled<T> = UseQueryResult<T>;

export interface PollOptions {
  /** False fetches only once. */
  readonly everyMs?: number | false;
  readonly isEnabled?: boolean;
  /** Keeps showing the data for the previous key until the new one has arrived. */
  readonly keepsPrevious?: boolean;
}

/** `key` must hold everything that the call depends on. `signal` is aborted on unmounting. */
export function usePolled<T>(
  key: readonly unknown[],
  call: (context: { readonly signal: AbortSignal }) => Promise<{ json(): Promise<T> }>,
  { everyMs = 2_000, isEnabled = true, keepsPrevious = false }: PollOptions = {},
): Polled<T> {
  return useQuery<T>({
    queryKey: key,
    queryFn: (context) => json(call(context)),
    refetchInterval: everyMs,
    refetchOnWindowFocus: everyMs !== false,
    enabled: isEnabled,
    ...(keepsPrevious && { placeholderData: (previous) => previous }),
  });
}

/** Polls everything on the page again, after a change. */
export function refreshPage(): void {
  void queryClient.invalidateQueries();
}

/** The state of the cluster, polled once for all components. Undefined while it is unknown. */
export function useHealth(): Health | undefined {
  const { data, error } = usePolled(["health"], () => api.cluster.health.$get());
  return error === null ? data : undefined;
}
