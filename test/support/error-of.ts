// test: the name of the broker error that a call throws.
import { BrokerError, type ErrorName } from "../../proto/errors.ts";

export function errorOf(call: () => unknown): ErrorName | "NONE" {
  try {
    call();
    return "NONE";
  } catch (error) {
    if (error instanceof BrokerError) return error.errorName;
    throw error;
  }
}
