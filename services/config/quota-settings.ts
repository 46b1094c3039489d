// core: the table of the settings of quotas. The quotas themselves are in the cluster's metadata.
import { int, setting } from "./setting-types.ts";

export const quotaSettings = [
  setting("quota.window.num", int(1), "11", "The number of windows over which a client's rate is measured."),
  setting("quota.window.size.seconds", int(1), "1", "The length of each window of `quota.window.num`."),
  setting(
    "controller.quota.window.num",
    int(1),
    "11",
    "The number of windows' worth of partitions that a client with a mutation quota can create or delete " +
      "at once.",
  ),
  setting(
    "controller.quota.window.size.seconds",
    int(1),
    "1",
    "The length of each window of `controller.quota.window.num`.",
  ),
  setting(
    "max.connection.creation.rate",
    int(1),
    "2147483647",
    "The number of client connections that a broker accepts per second. Further ones wait. With a " +
      "listener's prefix, it is an additional limit for that listener.",
    { per: "listener" },
  ),
] as const;
