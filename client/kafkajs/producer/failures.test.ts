// test: the errors that a producer reports for those of the native client.
import { expect, it } from "vitest";
import { BrokerError } from "../../../proto/errors.ts";
import { ClientError } from "../../errors.ts";
import { producerError } from "./failures.ts";

it.each([
  ["PRODUCER_FENCED", "INVALID_PRODUCER_EPOCH"],
  ["INVALID_PRODUCER_ID_MAPPING", "INVALID_PRODUCER_ID_MAPPING"],
] as const)("reports a producer that %s has fenced as %s", (name, type) => {
  const fenced = new ClientError("PRODUCER_FENCED", "fenced", { cause: new BrokerError(name) });
  expect(producerError(fenced, undefined)).toMatchObject({ type, retriable: false, nativeError: fenced });
});
