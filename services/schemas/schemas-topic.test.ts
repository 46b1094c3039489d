// test: a leader of an older release is told apart from one that does not respond.
import { status } from "@grpc/grpc-js";
import { expect, it } from "vitest";
import { callLeader } from "./schemas-topic.ts";

it("says that a leader without the registry's calls needs an upgrade", async () => {
  const failWith = (code: status) =>
    callLeader(2, () => Promise.reject(new Error("ReadSchemas failed", { cause: { code } })));
  await expect(failWith(status.UNIMPLEMENTED)).rejects.toThrow("upgrade it");
  await expect(failWith(status.UNAVAILABLE)).rejects.toMatchObject({ errorName: "NETWORK_EXCEPTION" });
});
