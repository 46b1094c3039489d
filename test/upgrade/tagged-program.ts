// test: a Streams program that stores dates, decimals, bytes and long integers without a codec. Each result
// shows the values that all records so far have stored.
import type * as Decimals from "../../base/decimal.ts";
import type * as Client from "../../client/index.ts";
import type * as Library from "../../streams/index.ts";

/** The number of the first data set "streams" that has this application. */
export const firstWithTags = 4;
export const taggedTopics = { input: "numbers", output: "described" };

export function taggedProgram(api: typeof Client & typeof Library & typeof Decimals): Library.Streams {
  const { Streams, Decimal, topic, string } = api;
  const codecs = { key: string(), value: string() };
  // The compiler requires a codec for these types. In real programs, an input's schema adds them unseen.
  const valuesOf = (n: number) =>
    [new Date(n), new Decimal(BigInt(n), 2), Buffer.of(n), 2n ** 60n + BigInt(n)] as unknown as string[];
  const describe = (value: unknown): string => {
    if (value instanceof Date) return `date ${value.getTime()}`;
    if (value instanceof Uint8Array) return `bytes ${[...value]}`;
    return `${value instanceof Decimal ? "decimal" : typeof value} ${value}`;
  };
  const app = new Streams("tagged");
  app
    .stream(topic(taggedTopics.input, codecs))
    .groupByKey()
    .aggregate("values", { initial: (): string[] => [], add: (all, n) => [...all, ...valuesOf(Number(n))] })
    .toStream()
    .mapValues((all) => (all ?? []).map(describe).join(", "))
    .to(topic(taggedTopics.output, codecs));
  return app;
}
