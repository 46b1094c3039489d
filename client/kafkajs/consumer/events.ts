// The events of a consumer.
import { clientEvents, type Instrumentation } from "../instrumentation.ts";

const { CONNECT, DISCONNECT, ...requestEvents } = clientEvents;

export const consumerEvents = {
  HEARTBEAT: "heartbeat",
  COMMIT_OFFSETS: "commit_offsets",
  GROUP_JOIN: "group_join",
  FETCH: "fetch",
  FETCH_START: "fetch_start",
  START_BATCH_PROCESS: "start_batch_process",
  END_BATCH_PROCESS: "end_batch_process",
  CONNECT,
  DISCONNECT,
  STOP: "stop",
  CRASH: "crash",
  REBALANCING: "rebalancing",
  RECEIVED_UNSUBSCRIBED_TOPICS: "received_unsubscribed_topics",
  ...requestEvents,
} as const;

export type ConsumerInstrumentation = Instrumentation<keyof typeof consumerEvents>;
