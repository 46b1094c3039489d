// core: the topic to which the canary of `ottla watch` and of the console writes.

export const canaryTopic = "__ottla_canary";
