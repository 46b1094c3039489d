// test: paused partitions and the buffer that all partitions share.
import { expect, it } from "vitest";
import { sleep } from "../../base/with-timeout.ts";
import { GroupFixture } from "../../test/support/fakes/group-fixture.ts";

it("keeps reading other partitions while paused ones have filled its buffer", async () => {
  const fixture = new GroupFixture("classic", { partitions: 2, brokers: 1 });
  fixture.write("t", 0, 100);
  const work = async (text: string): Promise<void> => {
    if (text !== "t 0 0") return;
    await sleep(fixture.cluster.client.clock, 2_000);
    consumer.pause([{ topic: "t", partition: 0 }]);
  };
  const { consumer, seen } = fixture.read({ prefetchBytes: 1_000, work });
  await fixture.world.runFor(5_000);
  fixture.write("t", 1);
  await fixture.until(() => seen.includes("t 1 0"));
  consumer.resume([{ topic: "t", partition: 0 }]);
  await fixture.until(() => seen.includes("t 0 99"));
  expect(seen.filter((text) => text !== "t 1 0")).toEqual(Array.from({ length: 100 }, (_, n) => `t 0 ${n}`));
  await fixture.close();
});
