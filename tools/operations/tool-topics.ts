// core: the names of the topics, groups and state store that Ottla's tools create.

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

/** The topic to which the canary of `ottla watch` and of the console writes. */
export const canaryTopic = "__ottla_canary";
