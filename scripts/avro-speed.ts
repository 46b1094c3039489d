// entry: compares the codec avro() with JSON.stringify and JSON.parse of the same records, in alternating
// turns. JSON is timed twice: on text alone, and with the conversion to and from bytes that a record needs.
//
//     node scripts/avro-speed.ts
import { avro } from "../registry/index.ts";
import { memorySource } from "../registry/memory-source.ts";

const turns = 9;
const calls = 100_000;

const line = [
  { name: "sku", type: "string" },
  { name: "quantity", type: "int" },
  { name: "price", type: "double" },
] as const;
const fields = [
  { name: "id", type: "long" },
  { name: "customer", type: "string" },
  { name: "email", type: "string" },
  { name: "placedAt", type: "long" },
  { name: "status", type: { type: "enum", name: "Status", symbols: ["OPEN", "PAID"] } },
  { name: "isGift", type: "boolean" },
  { name: "note", type: ["null", "string"] },
  { name: "lines", type: { type: "array", items: { type: "record", name: "Line", fields: line } } },
] as const;
const codec = avro({ type: "record", name: "Order", fields });
const bound = codec.bind!({ topic: "orders", part: "value", registry: memorySource() });

const orders = Array.from({ length: 1_000 }, (_, n) => ({
  id: 7_000_000 + n,
  customer: `Customer ${n * 37}`,
  email: `customer${n * 37}@example.com`,
  placedAt: 1_790_000_000_000 + n * 913,
  status: n % 3 === 0 ? ("OPEN" as const) : ("PAID" as const),
  isGift: n % 7 === 0,
  note: n % 2 === 0 ? null : `Leave it at door ${n}`,
  lines: [1, 2, 3].map((at) => ({ sku: `SKU-${n}-${at}`, quantity: at, price: (1_999 + n + at) / 100 })),
}));
await bound.readyToEncode();
const payloads = orders.map((order) => bound.encode(order));
await bound.readyToDecode(payloads[0]!);
const texts = orders.map((order) => JSON.stringify(order));
const jsonBytes = texts.map((text) => Buffer.from(text));

const cases: Readonly<Record<string, (at: number) => unknown>> = {
  "avro() encode": (at) => bound.encode(orders[at]!),
  "JSON.stringify": (at) => JSON.stringify(orders[at]),
  "JSON.stringify to bytes": (at) => Buffer.from(JSON.stringify(orders[at])),
  "avro() decode": (at) => bound.decode(payloads[at]!),
  "JSON.parse": (at) => JSON.parse(texts[at]!),
  "JSON.parse from bytes": (at) => JSON.parse(jsonBytes[at]!.toString()),
};

const times = new Map(Object.keys(cases).map((name): [string, number[]] => [name, []]));
for (let turn = 0; turn < turns; turn++) {
  for (const [name, run] of Object.entries(cases)) {
    const beganMs = performance.now();
    for (let call = 0; call < calls; call++) run(call % orders.length);
    times.get(name)!.push(((performance.now() - beganMs) * 1e6) / calls);
  }
}
for (const [name, all] of times)
  console.log(
    `${name.padEnd(24)} ${all
      .toSorted((a, b) => a - b)
      [turns >> 1]!.toFixed(0)
      .padStart(6)} ns`,
  );
