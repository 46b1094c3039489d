// test: which errors end the wait for a steady cluster.
import { expect, it, vi } from "vitest";
import { BrokerError, ClientError } from "../../../client/index.ts";
import { pollUntil } from "./failover.ts";

const failingOnce = (error: Error) => vi.fn().mockRejectedValueOnce(error).mockResolvedValue(true);

it("asks again after an error that a failover can cause", async () => {
  const check = failingOnce(new BrokerError("NOT_CONTROLLER"));
  await pollUntil("a controller", 60_000, check);
  expect(check).toHaveBeenCalledTimes(2);
});

it.each([
  new BrokerError("CLUSTER_AUTHORIZATION_FAILED"),
  new ClientError("AUTHENTICATION_FAILED", "the password is wrong"),
  new ClientError("TLS_FAILED", "the certificate has expired"),
])("gives up at once after: $message", async (error) => {
  await expect(pollUntil("a controller", 60_000, failingOnce(error))).rejects.toBe(error);
});
