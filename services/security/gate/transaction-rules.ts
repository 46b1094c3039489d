// shell: the rules for the APIs of idempotent and transactional producers.
import type { Rights } from "../../../proto/broker-api.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import { clusterResourceName } from "../../../proto/security/acl.ts";
import { clusterDenial, completed, demand, type Rules, serveAllowed } from "./rule.ts";

export const transactionRules = {
  InitProducerId: ({ request, rights, serve }) => {
    if (request.transactionalId !== null) demandWrite(rights, request.transactionalId);
    else if (!rights.mayWriteAnyTopic()) demand(clusterDenial(rights, "IDEMPOTENT_WRITE"));
    return serve(request);
  },

  // All partitions are added, or none.
  AddPartitionsToTxn: async (call) => {
    const { request, rights } = call;
    demandWrite(rights, request.v3AndBelowTransactionalId);
    const topics = request.v3AndBelowTopics;
    const denials = topics.map(({ name }) => rights.denial("WRITE", "TOPIC", name));
    if (denials.every((denial) => denial === null)) return call.serve(request);
    const resultsByTopicV3AndBelow = topics.map(({ name, partitions }, at) => ({
      name,
      resultsByPartition: partitions.map((partitionIndex) => ({
        partitionIndex,
        partitionErrorCode: denials[at]?.code ?? ErrorCode.OPERATION_NOT_ATTEMPTED,
      })),
    }));
    return completed(call, { resultsByTopicV3AndBelow });
  },

  AddOffsetsToTxn: ({ request, rights, serve }) => {
    demandWrite(rights, request.transactionalId);
    demand(rights.denial("READ", "GROUP", request.groupId));
    return serve(request);
  },

  TxnOffsetCommit: (call) => {
    const { request, rights } = call;
    demandWrite(rights, request.transactionalId);
    demand(rights.denial("READ", "GROUP", request.groupId));
    return serveAllowed(call, {
      from: "topics",
      to: "topics",
      denial: ({ name }) => rights.denial("READ", "TOPIC", name),
    });
  },

  EndTxn: ({ request, rights, serve }) => {
    demandWrite(rights, request.transactionalId);
    return serve(request);
  },

  WriteTxnMarkers: ({ request, rights, serve }) => {
    demand(rights.denial("ALTER", "CLUSTER", clusterResourceName, "CLUSTER_ACTION"));
    return serve(request);
  },

  DescribeTransactions: async (call) => {
    const { rights } = call;
    const response = await serveAllowed(call, {
      from: "transactionalIds",
      to: "transactionStates",
      denial: (id) => rights.denial("DESCRIBE", "TRANSACTIONAL_ID", id),
    });
    const transactionStates = response.transactionStates.map((state) => ({
      ...state,
      topics: state.topics.filter(({ topic }) => rights.allows("DESCRIBE", "TOPIC", topic)),
    }));
    return { ...response, transactionStates };
  },

  ListTransactions: async ({ request, rights, serve }) => {
    const response = await serve(request);
    const transactionStates = response.transactionStates.filter(({ transactionalId }) =>
      rights.allows("DESCRIBE", "TRANSACTIONAL_ID", transactionalId),
    );
    return { ...response, transactionStates };
  },
} satisfies Rules;

function demandWrite(rights: Rights, transactionalId: string): void {
  demand(rights.denial("WRITE", "TRANSACTIONAL_ID", transactionalId));
}
