// core: the settings that restrict who gets in. Without one of them a listener still works, so nobody would
// notice that it is more open than intended.
import { editDistance } from "../../base/nearest-name.ts";

export const restrictions: readonly string[] = [
  "authorizer.class.name",
  "connections.max.reauth.ms",
  "principal.builder.class",
  "sasl.enabled.mechanisms",
  "sasl.server.callback.handler.class",
  "ssl.cipher.suites",
  "ssl.client.auth",
  "ssl.enabled.protocols",
  "ssl.principal.mapping.rules",
  "ssl.truststore.certificates",
  "ssl.truststore.location",
];

/** The restriction that an unknown name, with or without a listener's prefix, was probably meant to be. */
export function restrictionLike(name: string): string | null {
  const words = name.toLowerCase().split(".");
  const hasPrefix = words[0]!.startsWith("listener");
  const endings = (hasPrefix ? words : [name]).map((_, at) => words.slice(at).join(""));
  const resembles = (given: string, known: string): boolean =>
    editDistance(given, known) <= 2 ||
    given.startsWith(known) ||
    (known.startsWith(given) && given.length >= 0.75 * known.length);
  return restrictions.find((one) => endings.some((end) => resembles(end, one.replaceAll(".", "")))) ?? null;
}
