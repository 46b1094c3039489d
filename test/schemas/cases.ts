// test: the cases recorded from Confluent's registry, serializers and converters, and from Apache Avro. The
// file's `notation` explains each kind.
import { readFileSync } from "node:fs";

/** One default is a bare number beyond 2^53, so parse this yourself where that matters. */
export const casesText: string = readFileSync(new URL("./cases.json", import.meta.url), "utf8");

const { cases } = JSON.parse(casesText) as { cases: { id: string }[] };

/** The cases whose ids begin with `prefix`. Throws if there are none. */
export function casesNamed<Case>(prefix: string): (Case & { readonly id: string })[] {
  const found = cases.filter(({ id }) => id.startsWith(prefix));
  if (found.length === 0) throw new Error(`no case begins with ${prefix}`);
  return found as (Case & { id: string })[];
}
