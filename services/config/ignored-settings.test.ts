// test: which settings cause a warning.
import { expect, it } from "vitest";
import { newlyIgnoredSettings } from "./ignored-settings.ts";
import { topicSettingWithoutEffect } from "./topic-settings.ts";

it.each([
  ["preallocate", "true", true],
  ["preallocate", " False", false],
  ["segment.jitter.ms", "5", true],
  ["segment.jitter.ms", "0", false],
  ["message.format.version", "2.8-IV1", true],
  ["message.timestamp.difference.max.ms", "5", false],
  ["compression.type", "zstd", false],
  ["compression.lz4.level", "17", true],
  ["unknown", "1", false],
])("%s=%s is without effect: %s", (name, value, isIgnored) => {
  expect(topicSettingWithoutEffect(name, value) !== undefined).toBe(isIgnored);
});

it("the log gets one warning for each setting with new values, and none for a reassignment", () => {
  const flushing = () => new Map([["flush.ms", "1"]]);
  const after = new Map(["topic:a", "topic:b", "topic:c"].map((key) => [key, flushing()]));
  after.set(
    "broker:",
    new Map([
      ["log.preallocate", "true"],
      ["follower.replication.throttled.rate", "5"],
    ]),
  );
  expect([...newlyIgnoredSettings(new Map([["topic:a", flushing()]]), after)]).toEqual([
    [expect.stringContaining("flush.ms has no effect"), ["topic:b", "topic:c"]],
    [expect.stringContaining("log.preallocate has no effect"), ["broker:"]],
  ]);
});
