// core: the names of the topics, groups and state store of `ottla demo traffic`.

export const sampleTopics = {
  flights: "sample-flights",
  airports: "sample-airports",
  delays: "sample-delays",
} as const;

export const sampleGroups = {
  steady: "sample-departure-board",
  lagging: "sample-billing",
  application: "sample-flight-delays",
} as const;

export const sampleStore = "delays-by-minute";
