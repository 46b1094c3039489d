// test: the registration of a broker without listeners or log directories.
import type { RegisterBrokerRequest } from "../../../proto/peer/peer-api.ts";

export const bareRegistration: RegisterBrokerRequest = {
  nodeId: 1,
  clusterId: "c",
  incarnationId: "i",
  listeners: [],
  peerHost: "n1",
  peerPort: 1,
  rack: null,
  directoryIds: [],
  uncleanDirectoryIds: [],
  partlyDamagedDirectoryIds: [],
  damagedLogs: [],
  salvagedLogs: [],
  directoryUses: [],
  parentId: null,
  hasRemoteStore: false,
  versionMin: 1,
  versionMax: 2,
};
