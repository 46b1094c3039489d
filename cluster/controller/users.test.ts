// test: changes of SCRAM users, and the bootstrap user.
import { describe, expect, it } from "vitest";
import { blockingHashes } from "../../base/real/hashes.ts";
import { errorName } from "../../proto/errors.ts";
import type { RequestOf } from "../../proto/kafka/apis.ts";
import { ScramKeys } from "../../proto/security/scram.ts";
import { DecisionHarness } from "../../test/support/controller/decision-harness.ts";
import { upsertionOf } from "../../test/support/controller/security-requests.ts";
import { decodeImage, encodeImage } from "../metadata/metadata-machine.ts";
import { requiredVersion } from "../metadata/metadata-version.ts";
import { type BootstrapUser, bootstrapRecords, decideAlterUsers } from "./users.ts";

function setUp() {
  const harness = DecisionHarness.withBrokers(1);
  const alter = (change: Partial<RequestOf<"AlterUserScramCredentials">>): string[] => {
    const request = { deletions: [], upsertions: [], ...change };
    const { results } = harness.commit(decideAlterUsers(harness.image, request, blockingHashes));
    return results.map(({ user, errorCode }) => `${user} ${errorName(errorCode)}`);
  };
  return { harness, alter };
}

describe("AlterUserScramCredentials", () => {
  it("stores the derived keys, and not the salted password", () => {
    const { harness, alter } = setUp();
    const upsertion = upsertionOf("alice");
    expect(alter({ upsertions: [upsertion] })).toEqual(["alice NONE"]);
    const { salt, saltedPassword } = upsertion;
    const expected = new ScramKeys(blockingHashes, "SCRAM-SHA-256").credential(saltedPassword, salt, 4096);
    const stored = harness.image.scramUsers.get("alice")!.get("SCRAM-SHA-256")!;
    for (const field of ["salt", "storedKey", "serverKey"] as const)
      expect([...stored[field]]).toEqual([...expected[field]]);
    expect(Buffer.from(encodeImage(harness.image)).includes(Buffer.from(saltedPassword))).toBe(false);
  });

  it("keeps a user until its last credential is deleted", () => {
    const { harness, alter } = setUp();
    alter({ upsertions: [upsertionOf("alice")] });
    alter({ upsertions: [upsertionOf("alice", { mechanism: 2, saltedPassword: new Uint8Array(64) })] });
    expect(alter({ deletions: [{ name: "alice", mechanism: 1 }] })).toEqual(["alice NONE"]);
    expect([...harness.image.scramUsers.get("alice")!.keys()]).toEqual(["SCRAM-SHA-512"]);
    expect(alter({ deletions: [{ name: "alice", mechanism: 1 }] })).toEqual(["alice RESOURCE_NOT_FOUND"]);
    alter({ deletions: [{ name: "alice", mechanism: 2 }] });
    expect(harness.image.scramUsers.size).toBe(0);
  });

  it("refuses each invalid change with Kafka's code, and makes the others", () => {
    const { harness, alter } = setUp();
    alter({ upsertions: [upsertionOf("twice")] });
    const upsertions = [
      upsertionOf("few", { iterations: 4095 }),
      upsertionOf("many", { iterations: 16_385 }),
      upsertionOf(""),
      upsertionOf("md5", { mechanism: 0 }),
      upsertionOf("short", { mechanism: 2 }),
      upsertionOf("unsalted", { salt: new Uint8Array(0) }),
      upsertionOf("twice", { iterations: 5000 }),
      upsertionOf("valid", { iterations: 16_384 }),
    ];
    expect(alter({ upsertions, deletions: [{ name: "twice", mechanism: 1 }] })).toEqual([
      "twice DUPLICATE_RESOURCE",
      "few UNACCEPTABLE_CREDENTIAL",
      "many UNACCEPTABLE_CREDENTIAL",
      " UNACCEPTABLE_CREDENTIAL",
      "md5 UNSUPPORTED_SASL_MECHANISM",
      "short UNACCEPTABLE_CREDENTIAL",
      "unsalted UNACCEPTABLE_CREDENTIAL",
      "valid NONE",
    ]);
    expect([...harness.image.scramUsers.keys()]).toEqual(["twice", "valid"]);
    expect(harness.image.scramUsers.get("twice")!.get("SCRAM-SHA-256")!.iterations).toBe(4096);
  });
});

describe("the bootstrap user", () => {
  const bytes = new Uint8Array(32);
  const credential = { salt: bytes, iterations: 7777, storedKey: bytes, serverKey: bytes };
  const user: BootstrapUser = { name: "admin", credentials: new Map([["SCRAM-SHA-256", credential]]) };
  const level = requiredVersion.security;

  it("is created once: not after its deletion, a snapshot or a change of its name", () => {
    const { harness, alter } = setUp();
    expect(bootstrapRecords(harness.image, user, level - 1)).toEqual([]);
    harness.apply(bootstrapRecords(harness.image, user, level));
    expect(harness.image.scramUsers.get("admin")).toEqual(user.credentials);
    alter({ deletions: [{ name: "admin", mechanism: 1 }] });
    const restored = decodeImage(encodeImage(harness.image));
    expect(bootstrapRecords(restored, user, level)).toEqual([]);
    expect(bootstrapRecords(restored, { ...user, name: "root" }, level)).toEqual([]);
  });

  it("does not replace a user of the same name", () => {
    const { harness, alter } = setUp();
    alter({ upsertions: [upsertionOf("admin")] });
    const { scramUsers } = harness.image;
    harness.apply(bootstrapRecords(harness.image, user, level));
    expect(harness.image.scramUsers).toBe(scramUsers);
    alter({ deletions: [{ name: "admin", mechanism: 1 }] });
    expect(bootstrapRecords(harness.image, user, level)).toEqual([]);
  });
});
