// test: AlterConfigs and IncrementalAlterConfigs.
import { describe, expect, it } from "vitest";
import { errorName } from "../../proto/errors.ts";
import { DecisionHarness } from "../../test/support/controller/decision-harness.ts";
import { activationRecords, decideAlterConfigs, decideIncrementalAlterConfigs } from "./configs.ts";

const topicType = 2;
const brokerType = 4;
const set = 0;
const remove = 1;
const append = 2;
const subtract = 3;

type Edit = [name: string, operation: number, value: string | null];

function setUp() {
  const harness = DecisionHarness.withBrokers(1, 2, 3);
  harness.createTopic("a", [[1, 2, 3]]);
  /** Changes one resource; returns the error. */
  const alter = (resourceType: number, resourceName: string, edits: Edit[], validateOnly = false): string => {
    const configs = edits.map(([name, configOperation, value]) => ({ name, configOperation, value }));
    const request = { resources: [{ resourceType, resourceName, configs }], validateOnly };
    const decision = decideIncrementalAlterConfigs(harness.image, request, harness.settings);
    return errorName(harness.commit(decision).responses[0]!.errorCode);
  };
  const configsOf = (key: string) => Object.fromEntries(harness.image.configs.get(key) ?? []);
  return { harness, alter, configsOf };
}

describe("configs", () => {
  it("can be set and reset, and lists can be appended to and subtracted from", () => {
    const { alter, configsOf } = setUp();
    expect(alter(topicType, "a", [["retention.ms", set, "5"]])).toBe("NONE");
    expect(alter(topicType, "a", [["cleanup.policy", append, "compact"]])).toBe("NONE");
    expect(configsOf("topic:a")).toEqual({ "retention.ms": "5", "cleanup.policy": "delete,compact" });
    expect(alter(topicType, "a", [["cleanup.policy", append, "compact"]])).toBe("NONE");
    expect(alter(topicType, "a", [["cleanup.policy", subtract, "delete"]])).toBe("NONE");
    expect(alter(topicType, "a", [["retention.ms", remove, null]])).toBe("NONE");
    expect(configsOf("topic:a")).toEqual({ "cleanup.policy": "compact" });
  });

  it("of a broker count for it however its id is spelt", () => {
    const { alter, configsOf } = setUp();
    expect(alter(brokerType, "01", [["min.insync.replicas", set, "1"]])).toBe("NONE");
    expect(configsOf("broker:1")).toEqual({ "min.insync.replicas": "1" });
  });

  it("are stored in the spelling that every release reads", () => {
    const { harness, alter, configsOf } = setUp();
    harness.createTopic("b", [[1]], { "retention.ms": " 5 " });
    expect(configsOf("topic:b")).toEqual({ "retention.ms": "5" });
    expect(alter(topicType, "b", [["retention.ms", set, " 6 "]])).toBe("NONE");
    expect(configsOf("topic:b")).toEqual({ "retention.ms": "6" });
  });

  it("of one resource change together or not at all, and not if the request only validates", () => {
    const { alter, configsOf } = setUp();
    const valid: Edit = ["retention.ms", set, "5"];
    expect(alter(topicType, "a", [valid, ["min.insync.replicas", set, "few"]])).toBe("INVALID_CONFIG");
    expect(alter(topicType, "a", [valid, ["retention.mss", set, "5"]])).toBe("INVALID_CONFIG");
    expect(alter(topicType, "a", [valid, valid])).toBe("INVALID_REQUEST");
    expect(alter(topicType, "a", [["retention.ms", set, null]])).toBe("INVALID_REQUEST");
    expect(alter(topicType, "a", [["retention.ms", 9, "5"]])).toBe("INVALID_REQUEST");
    expect(alter(topicType, "a", [["retention.ms", append, "5"]])).toBe("INVALID_CONFIG");
    expect(alter(topicType, "b", [valid])).toBe("UNKNOWN_TOPIC_OR_PARTITION");
    expect(alter(brokerType, "9", [valid])).toBe("BROKER_ID_NOT_REGISTERED");
    expect(alter(brokerType, "one", [valid])).toBe("INVALID_REQUEST");
    expect(alter(brokerType, "", [["node.id", set, "5"]])).toBe("INVALID_REQUEST");
    expect(alter(8, "1", [valid])).toBe("INVALID_REQUEST");
    expect(alter(topicType, "a", [valid], true)).toBe("NONE");
    expect(configsOf("topic:a")).toEqual({});
  });

  it("that AlterConfigs does not name are reset", () => {
    const { harness, alter, configsOf } = setUp();
    alter(topicType, "a", [["retention.ms", set, "5"]]);
    const configs = [{ name: "min.insync.replicas", value: "1" }];
    const request = {
      resources: [{ resourceType: topicType, resourceName: "a", configs }],
      validateOnly: false,
    };
    harness.commit(decideAlterConfigs(harness.image, request, harness.settings));
    expect(configsOf("topic:a")).toEqual({ "min.insync.replicas": "1" });
  });

  it("update the ELR with min.insync.replicas, and override the configuration of a new controller", () => {
    const { harness, alter, configsOf } = setUp();
    harness.fence(2);
    harness.fence(3);
    expect(harness.partition("a")).toMatchObject({ isr: [1], elr: [3] });
    expect(alter(brokerType, "", [["min.insync.replicas", set, "1"]])).toBe("NONE");
    expect(harness.partition("a").elr).toEqual([]);
    const configured = { ...harness.settings, minInsyncReplicas: { value: 3, isExplicit: true } };
    expect(activationRecords(harness.image, configured)).toEqual([]);
    expect(alter(brokerType, "", [["min.insync.replicas", remove, null]])).toBe("NONE");
    expect(configsOf("broker:")).toEqual({ "min.insync.replicas": "2" });
    expect(activationRecords(harness.image, configured)[0]).toMatchObject({ type: "Config", value: "3" });
  });
});
