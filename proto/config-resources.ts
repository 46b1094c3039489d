// core: the things that have settings, with the codes of Kafka's ConfigResource.Type.

export const configResourceTypes = {
  topic: 2,
  broker: 4,
  brokerLogger: 8,
  clientMetrics: 16,
  group: 32,
} as const;
