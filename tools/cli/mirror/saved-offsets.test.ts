// test: the advice on the offsets that `mirror recover` has saved.
import { expect, it } from "vitest";
import { ownOffsetsWarnings } from "./saved-offsets.ts";

const offset = { isShareGroup: false, topic: "orders", partition: 0, offset: 4 };
const own = [
  { ...offset, groupId: "billing", isConfirmed: true },
  { ...offset, groupId: "shipping", isConfirmed: false },
];
const source = { bootstrap: "primary:9092", from: "standby:9092" };

it("suggests a reset only for the groups that the source is known to lack", () => {
  const [confirmed, other] = ownOffsetsWarnings(own, "saved.csv", source);
  expect(confirmed).toMatch(/for billing, run `ottla group reset .* --bootstrap standby:9092 --execute`$/);
  expect(confirmed).not.toContain("shipping");
  expect(other).toMatch(/shipping.*saved\.csv/);
  expect(other).not.toContain("--execute");
});

it("does not suggest the mirror's login, which may not reset groups", () => {
  const [text] = ownOffsetsWarnings(own, "saved.csv", { ...source, fromConfig: "mirror.properties" });
  expect(text).toMatch(/--command-config LOGIN .*READ on the group$/);
});
