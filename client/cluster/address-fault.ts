// core: classifies why a broker cannot be reached at its advertised address, and words the warning.
import type { Address } from "../../base/ports/network.ts";
import { addressText } from "../options/connection-options.ts";

export interface AdvertisedBroker extends Address {
  readonly id: number;
}

export type AddressFault =
  /**
   * `answersAt` is a bootstrap address at which this same broker responds. If it is null, the broker may be
   * down.
   */
  | { readonly kind: "unreachable"; readonly error: Error; readonly answersAt: Address | null }
  | { readonly kind: "otherCluster"; readonly clusterId: string }
  | { readonly kind: "otherBroker"; readonly id: number };

/** False if a broker that is down would look the same. */
export function isMisconfigured(fault: AddressFault): boolean {
  return fault.kind !== "unreachable" || fault.answersAt !== null;
}

const settingName = "advertised.listeners (KAFKA_ADVERTISED_LISTENERS in a container)";

/** `reason` replaces the message of the connection's error. */
export function addressFaultText(broker: AdvertisedBroker, fault: AddressFault, reason?: string): string {
  const start = `broker ${broker.id} advertises ${addressText(broker)}, but is unreachable from here`;
  const remedy = `its ${settingName} to an address at which this machine reaches it`;
  if (fault.kind === "otherCluster")
    return `${start}: a broker of another cluster (${fault.clusterId}) answers there. Set ${remedy}`;
  if (fault.kind === "otherBroker") return `${start}: broker ${fault.id} answers there. Set ${remedy}`;
  const plain = fault.error.message.replaceAll(`connect to ${addressText(broker)}: `, "");
  const why = `${start}: ${reason ?? plain}`;
  if (fault.answersAt === null) return `${why}. If the broker is running, set ${remedy}`;
  return `${why}. It is running, and answers at ${addressText(fault.answersAt)}. Set ${remedy}`;
}
