// test: compares generated cases with Kafka's own classes, and records a sample for comparison.test.ts.
//
//   node test/connect/kafka-comparison/record.ts 'KAFKA/libs/*' [cases of each kind] [seed]
//
// It needs Java 19 or later, which prints floats with the fewest digits, and prints each case in which Ottla
// differs unintentionally.
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import { agrees, isIntendedDifference, ourResult, type Result } from "./answers.ts";
import { Questions } from "./questions.ts";

const [classPath = "", count = "3000", seed = "1"] = process.argv.slice(2);
const generator = new Questions(new SeededRandom(Number(seed)));
const recordedCounts = { transform: 140, time: 70, json: 20, pattern: 160 };

const drawn = Object.entries(recordedCounts).flatMap(([kind, recorded]) =>
  Array.from({ length: Number(count) }, (_, index) => ({
    question: generator[kind as keyof typeof recordedCounts](),
    isRecorded: index < recorded,
  })),
);
const all = [...drawn, ...generator.headers().map((question) => ({ question, isRecorded: true }))];
const output = execFileSync("java", ["-cp", classPath, join(import.meta.dirname, "Answers.java")], {
  input: all.map(({ question }) => `${JSON.stringify(question)}\n`).join(""),
  encoding: "utf8",
  maxBuffer: 2 ** 30,
});
const answers = output
  .trimEnd()
  .split("\n")
  .map((line) => JSON.parse(line) as Result);

const recorded = new Set<string>();
const totals = { same: 0, intended: 0, different: 0 };
for (const [index, { question, isRecorded }] of all.entries()) {
  const kafka = answers[index]!;
  const outcome = agrees(question, kafka)
    ? "same"
    : isIntendedDifference(question, kafka)
      ? "intended"
      : "different";
  totals[outcome]++;
  if (outcome === "different")
    console.log(JSON.stringify({ ...question, kafka, ottla: ourResult(question) }));
  if (isRecorded && outcome !== "intended") recorded.add(`${JSON.stringify({ ...question, kafka })}\n`);
}
writeFileSync(join(import.meta.dirname, "recorded.jsonl"), [...recorded].join(""));
console.error(totals);
process.exitCode = totals.different === 0 ? 0 : 1;
