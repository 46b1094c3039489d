// test: a Streams application for the console's tests. The library is a parameter, so that an earlier release
// can run it too.
import type * as Client from "../../client/index.ts";
import type * as Library from "../../streams/index.ts";

export function wordCount({
  Streams,
  topic,
  string,
  int64,
}: typeof Library & typeof Client): Library.Streams {
  const app = new Streams("words");
  app
    .stream(topic("lines", { key: string(), value: string() }))
    .flatMapValues((line) => (line ?? "").split(" "))
    .groupBy("by-word", (word) => (word === "-" ? null : word))
    .count("counts")
    .toStream()
    .to(topic("totals", { key: string(), value: int64() }));
  return app;
}
