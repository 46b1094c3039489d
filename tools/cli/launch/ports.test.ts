// test: choosing the ports of a development cluster.
import { expect, it, vi } from "vitest";
import { freeFirstPort } from "./ports.ts";

it("does not hand out the ports of a broker that has yet to start", async () => {
  const first = await freeFirstPort("127.0.0.1", 1);
  using _ = vi.spyOn(Math, "random").mockReturnValueOnce((first + 5 - 20_000) / 12_700);
  expect(await freeFirstPort("127.0.0.1", 1)).not.toBe(first);
});
