// shell: the rules for the APIs that write, read and delete records.
import { isInternalTopic } from "../../../cluster/metadata/internal-topics.ts";
import { adminClientId } from "../../broker/produce.ts";
import { clusterDenial, demand, type Rules, serveAllowed } from "./rule.ts";

export const recordRules = {
  Produce: (call) => {
    const { request, rights, context } = call;
    // The handler refuses a transactional batch in a request without a transactional id.
    if (request.transactionalId !== null)
      demand(rights.denial("WRITE", "TRANSACTIONAL_ID", request.transactionalId));
    return serveAllowed(call, {
      from: "topicData",
      to: "responses",
      denial: ({ name }) =>
        rights.denial("WRITE", "TOPIC", name) ??
        // Anyone can choose this client id, which may forge the offsets of all groups.
        (context.clientId === adminClientId && isInternalTopic(name) ? clusterDenial(rights, "ALTER") : null),
    });
  },

  // The handler checks READ before each read of a topic: only it knows the partitions of a fetch session, and
  // an ACL may be deleted while it waits for records.
  Fetch: ({ request, serve }) => serve(request),

  ListOffsets: (call) =>
    serveAllowed(call, {
      from: "topics",
      to: "topics",
      denial: ({ name }) => call.rights.denial("DESCRIBE", "TOPIC", name),
    }),

  OffsetForLeaderEpoch: (call) =>
    serveAllowed(call, {
      from: "topics",
      to: "topics",
      denial: ({ topic }) => call.rights.denial("DESCRIBE", "TOPIC", topic, "CLUSTER_ACTION"),
    }),

  DescribeProducers: (call) =>
    serveAllowed(call, {
      from: "topics",
      to: "topics",
      denial: ({ name }) => call.rights.denial("READ", "TOPIC", name),
    }),

  DeleteRecords: (call) =>
    serveAllowed(call, {
      from: "topics",
      to: "topics",
      denial: ({ name }) => call.rights.denial("DELETE", "TOPIC", name),
    }),
} satisfies Rules;
