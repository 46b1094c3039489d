// kafkajs' admin client. Each file beside this one adds a family of calls; admin-call.ts routes and retries
// their requests. As in kafkajs, a call connects by itself if necessary.
import type { Admin, AdminConfig } from "kafkajs";
import { clientEvents, Instrumentation } from "../instrumentation.ts";
import { ClusterLink, type KafkaContext } from "../link/cluster-link.ts";
import { aclCalls } from "./acls.ts";
import { AdminCall, type StartCall } from "./admin-call.ts";
import { configCalls } from "./configs.ts";
import { groupOffsetCalls } from "./group-offsets.ts";
import { groupCalls } from "./groups.ts";
import { reassignmentCalls } from "./reassignments.ts";
import { recordCalls } from "./records.ts";
import { metadataCalls, topicCalls } from "./topics.ts";

export function createAdmin(kafka: KafkaContext, { retry }: AdminConfig): Admin {
  const logger = kafka.logger.namespace("Admin");
  const events = new Instrumentation("admin", clientEvents, logger);
  const link = new ClusterLink(kafka, { allowAutoTopicCreation: false }, events);
  const start: StartCall = async () => {
    await link.connect();
    return new AdminCall(link, retry, logger);
  };
  return {
    async connect() {
      await link.connect();
      events.emit("CONNECT");
    },
    async disconnect() {
      link.disconnect();
      events.emit("DISCONNECT");
    },
    events: events.names as Admin["events"],
    on: events.on,
    logger: () => logger,
    ...metadataCalls(start),
    ...topicCalls(start),
    ...recordCalls(start),
    ...groupCalls(start),
    ...groupOffsetCalls(start),
    ...configCalls(start),
    ...aclCalls(start),
    ...reassignmentCalls(start),
  };
}
