// test: ACLs, users and quotas in images and snapshots, and the stored form of their records.
import { describe, expect, it } from "vitest";
import { aclToFields } from "../../proto/security/admin-codes.ts";
import { aclWith } from "../../test/support/controller/security-requests.ts";
import { applyRecords } from "./apply.ts";
import { areEqual, emptyImage, type MetadataImage } from "./image.ts";
import { decodeImage, encodeImage } from "./metadata-machine.ts";
import { decodeRecord, encodeRecord, type NewRecord } from "./records.ts";

function apply(image: MetadataImage, records: readonly (NewRecord | Uint8Array)[]): MetadataImage {
  const entries = records.map((record, index) => ({
    envelope: { offset: image.end + index, epoch: 1, timestamp: 0 },
    record: decodeRecord(record instanceof Uint8Array ? record : encodeRecord(record)),
  }));
  return applyRecords(image, entries).image;
}

const fields = aclToFields(aclWith({ principal: "U:a", resourceName: "t" }));
const keys = { salt: Uint8Array.of(5), storedKey: Uint8Array.of(6), serverKey: Uint8Array.of(7) };
const acl: NewRecord = { type: "AccessControlEntry", ...fields };
const removeAcl: NewRecord = { type: "RemoveAccessControlEntry", ...fields };
const user: NewRecord = { type: "UserScramCredential", name: "a", mechanism: 2, iterations: 4096, ...keys };
const removeUser: NewRecord = { type: "RemoveUserScramCredential", name: "a", mechanism: 2 };
const entity = [{ entityType: "user", entityName: null }];
const quota: NewRecord = { type: "ClientQuota", entity, key: "request_percentage", value: 1.5 };

describe("ACLs, users and quotas in the metadata", () => {
  it("keep their stored form", () => {
    const hex = [acl, removeAcl, user, removeUser].map((one) =>
      Buffer.from(encodeRecord(one)).toString("hex"),
    );
    expect(hex).toEqual([
      "0112000202740304553a61022a030300",
      "0113000202740304553a61022a030300",
      "010b000261020205020602070000100000",
      "01160002610200",
    ]);
  });

  it("each keep their map until they change, and leave earlier images as they were", () => {
    const first = apply(emptyImage, [acl, user, quota]);
    const second = apply(first, [removeAcl, { type: "NoOp" }]);
    expect(second.scramUsers).toBe(first.scramUsers);
    expect(second.quotas).toBe(first.quotas);
    const third = apply(second, [removeUser, { ...quota, remove: true }]);
    expect(third.acls).toBe(second.acls);
    expect([first.acls.size, first.scramUsers.get("a")!.size, first.quotas.size]).toEqual([1, 1, 1]);
    expect([third.acls.size, third.scramUsers.size, third.quotas.size]).toEqual([0, 0, 0]);
  });

  it("survive a snapshot, whose bytes do not depend on the order of the records", () => {
    const records: NewRecord[] = [
      acl,
      { ...acl, host: "::1" },
      user,
      { ...user, mechanism: 1 },
      { ...user, name: "b" },
    ];
    records.push(quota, { ...quota, key: "producer_byte_rate", value: 2 });
    const image = apply(emptyImage, records);
    expect(areEqual(decodeImage(encodeImage(image)), image)).toBe(true);
    expect(encodeImage(apply(emptyImage, records.toReversed()))).toEqual(encodeImage(image));
  });

  it("leave nothing in a snapshot once they are deleted, so that older releases can read it", () => {
    const image = apply(emptyImage, [acl, user, quota, removeAcl, removeUser, { ...quota, remove: true }]);
    expect(encodeImage(image)).toEqual(encodeImage({ ...emptyImage, end: 6, epoch: 1 }));
  });

  it("do not share memory with the log", () => {
    const bytes = Buffer.from(encodeRecord(user));
    const image = apply(emptyImage, [bytes]);
    bytes.fill(0);
    expect(image.scramUsers.get("a")!.get("SCRAM-SHA-512")).toEqual({ ...keys, iterations: 4096 });
  });

  it.each<NewRecord>([
    removeAcl,
    removeUser,
    { ...acl, operation: 99 },
    { ...user, mechanism: 3 },
    { ...quota, key: "newer_rate" },
  ])("stop the node at a $type record that does not fit", (record) => {
    expect(() => apply(emptyImage, [record])).toThrow(expect.objectContaining({ name: "InvariantError" }));
  });
});
