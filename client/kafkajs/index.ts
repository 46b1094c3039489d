// The entry point `ottla/kafkajs`: the API of kafkajs 2.2.4 on Ottla's client. The packages ship kafkajs' own
// declarations for it, and the sources are checked against them.
export * from "./constants.ts";
export { AssignerProtocol } from "./consumer/assigner-protocol.ts";
export { PartitionAssigners } from "./consumer/assigners.ts";
export * from "./errors.ts";
export { Kafka } from "./kafka.ts";
export { CompressionCodecs } from "./producer/compression-codecs.ts";
export { Partitioners } from "./producer/partitioners.ts";
