// Counts the words in a topic of text lines. Start several instances to share the work.
import { int64, string, topic } from "ottla";
import { Streams } from "ottla/streams";

export const lines = topic("lines", { value: string() });
export const counts = topic("counts", { key: string(), value: int64() });

export const app = new Streams("word-count");

/** A table that the running program can query: see `running.get` in the test. */
export const words = app
  .stream(lines)
  .flatMapValues((line) => line.toLowerCase().match(/\p{Letter}+/gu) ?? [])
  .groupBy("words", (word) => word)
  .count("word-counts");

words.to(counts);

if (import.meta.main) await app.run({ bootstrap: process.env.BOOTSTRAP ?? "127.0.0.1:9092" });
