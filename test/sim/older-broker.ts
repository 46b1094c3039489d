// test: presents a broker to clients as one that supports only the transaction protocol before KIP-890.
// Clients then add partitions themselves, and a producer keeps its epoch across transactions. Also presents
// a node to its peers as one of a release that serves only unary calls, or sends no echoes in Raft.
import type { GatedBroker } from "../../proto/broker-api.ts";
import { apis } from "../../proto/kafka/apis.ts";
import type { PeerApi, PeerStream, Peers, RaftMessage } from "../../proto/peer/peer-api.ts";

/** The name of its listener. */
export const olderListener = "OLDER";
export const olderPort = 9093;

/** The versions of Apache Kafka 2.5, with which members of a group are fenced in transactions (KIP-447). */
const newestVersions: ReadonlyMap<number, number> = new Map([
  [apis.Produce.key, 8],
  [apis.InitProducerId.key, 3],
  [apis.AddPartitionsToTxn.key, 1],
  [apis.AddOffsetsToTxn.key, 1],
  [apis.EndTxn.key, 1],
  [apis.TxnOffsetCommit.key, 3],
]);

export function asOlderBroker(broker: GatedBroker): GatedBroker {
  return {
    ...broker,
    apiVersions: async (request, context) => {
      const response = await broker.apiVersions(request, context);
      const apiKeys = response.apiKeys.map((one) => ({
        ...one,
        maxVersion: Math.min(one.maxVersion, newestVersions.get(one.apiKey) ?? one.maxVersion),
      }));
      return { ...response, apiKeys, supportedFeatures: [], finalizedFeatures: [] };
    },
  };
}

export function withoutCallStreams(peer: PeerApi): PeerApi {
  return {
    ...peer,
    calls: (stream) => {
      stream.start({ onMessage: () => {}, onClose: () => {} });
      stream.close();
    },
  };
}

type RaftStream = PeerStream<RaftMessage, RaftMessage>;

function streamWithoutEchoes(stream: RaftStream): RaftStream {
  return {
    send: (message) => stream.send({ ...message, echo: false }),
    close: () => stream.close(),
    start: (events) =>
      stream.start({ ...events, onMessage: (message) => events.onMessage({ ...message, echo: false }) }),
  };
}

export function servingWithoutEchoes(peer: PeerApi): PeerApi {
  return { ...peer, raft: (stream) => peer.raft(streamWithoutEchoes(stream)) };
}

export function callingWithoutEchoes(peers: Peers): Peers {
  return {
    connect: (address) => {
      const caller = peers.connect(address);
      const openRaft = (): RaftStream => streamWithoutEchoes(caller.openRaft());
      return { ...caller, openRaft, close: () => caller.close() };
    },
  };
}
