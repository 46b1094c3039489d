// Generates sample records for demos and tests, like Confluent's Datagen connector.

import { setTimeout as sleep } from "node:timers/promises";
import { type Problems, type Source, source } from "../connector.ts";
import { getField, type Schema } from "../data/schema.ts";
import { duration, flag, ignored, integer, type Option, oneOf, text, unsupported } from "../options.ts";

const kinds = ["orders", "users", "clickstream", "ratings", "stock_trades", "pageviews"] as const;
type Kind = (typeof kinds)[number];

/** The other kinds have the key `userid`. */
const keyFields: Partial<Record<Kind, string>> = {
  orders: "orderid",
  ratings: "rating_id",
  stock_trades: "symbol",
};

const regions = ["Bohemia", "Moravia", "Silesia", "Vienna"];
const names = ["Gregor", "Grete", "Josef", "Karl", "Frieda", "Leni", "Georg", "Olga"];
const symbols = ["KFK", "OTL", "RFT", "LOG", "PRG"];
const pages = ["/", "/orders", "/orders/new", "/account", "/help"];

const onlyQuickstarts = "Avro schemas are not supported. Choose a quickstart.";

/** Any Java long, folded into 32 bits. */
function seed(help: string): Option<number | null> {
  const parse = (given: string): number => {
    if (!/^-?\d{1,19}$/.test(given.trim())) throw new Error("a whole number");
    const value = BigInt.asUintN(64, BigInt(given));
    return Number(BigInt.asIntN(32, value + (value >> 32n) * 31n));
  };
  return { ...integer(help, null), parse };
}

/** A record depends only on its number and the seed, so a restart continues the same sequence. */
function randomFrom(id: number, seed: number): (limit: number) => number {
  let state = Math.imul(id + 1, 2_654_435_761) ^ Math.imul(seed, 2_246_822_519);
  return (limit) => {
    state = (state ^ (state << 13)) >>> 0;
    state = (state ^ (state >>> 17)) >>> 0;
    state = (state ^ (state << 5)) >>> 0;
    return state % limit;
  };
}

function sampleOf(kind: Kind, id: number, seed: number): Readonly<Record<string, unknown>> {
  const random = randomFrom(id, seed);
  const pick = <T>(items: readonly T[]): T => items[random(items.length)]!;
  const userid = `user_${random(1_000)}`;
  switch (kind) {
    case "orders":
      return {
        orderid: id,
        itemid: `item_${random(500)}`,
        units: 1 + random(9),
        price: random(10_000) / 100,
        region: pick(regions),
      };
    case "users":
      return {
        userid,
        name: pick(names),
        regionid: pick(regions),
        registered: 1_700_000_000_000 + random(1_000_000) * 1_000,
      };
    case "clickstream":
      return {
        userid,
        request: `GET ${pick(pages)}`,
        status: pick([200, 200, 200, 302, 404, 500]),
        bytes: random(20_000),
      };
    case "ratings":
      return {
        rating_id: id,
        user_id: random(1_000),
        stars: 1 + random(5),
        channel: pick(["web", "ios", "android"]),
      };
    case "stock_trades": {
      const symbol = pick(symbols);
      const side = pick(["BUY", "SELL"]);
      return { side, quantity: 1 + random(5_000), symbol, price: 100 + random(900), userid };
    }
    default:
      return { viewtime: id, userid, pageid: `page_${random(100)}` };
  }
}

/** Every record of a kind has the fields of its first. Only an order's price has decimals. */
function schemaOf(kind: Kind): Schema {
  const fields = Object.entries(sampleOf(kind, 0, 0)).map(([field, value]) => {
    const number = kind === "orders" && field === "price" ? "float64" : "int64";
    return { field, schema: { type: typeof value === "string" ? "string" : number } as const };
  });
  return { type: "struct", name: kind, fields };
}

export const generator: Source = source({
  name: "generator",
  help: "Generates sample records for demos and tests.",
  options: {
    quickstart: oneOf("The kind of records to generate.", kinds, "orders"),
    "kafka.topic": text("The topic to write to.", null, { importance: "HIGH" }),
    topic: text("Same as kafka.topic.", null),
    "max.interval": duration("The longest random pause between two records, in milliseconds.", 500),
    iterations: integer("The number of records to generate. -1 means no limit.", -1, { min: -1 }),
    "schema.keyfield": text("The field to use as the key. By default the order, user or symbol.", ""),
    "schema.generation.enabled": flag(
      "Whether records get a schema, as a registry's converters need.",
      false,
    ),
    "random.seed": seed("Selects a different sequence of records."),
    "schema.filename": unsupported(onlyQuickstarts, ""),
    "schema.string": unsupported(onlyQuickstarts, ""),
    "generate.timeout": ignored("Records are generated instantly."),
  },
  start: { next: 0 },
  check({ options }): Problems {
    if ((options["kafka.topic"] ?? options.topic) === null)
      return { "kafka.topic": "Set kafka.topic to the topic that the records should go to." };
    const fields = Object.keys(sampleOf(options.quickstart, 0, 0));
    if (options["schema.keyfield"] === "" || fields.includes(options["schema.keyfield"])) return {};
    return { "schema.keyfield": `schema.keyfield should be one of ${fields.join(", ")}.` };
  },
  async *read({ options, offset, signal }) {
    const topic = options["kafka.topic"] ?? options.topic;
    const end = options.iterations < 0 ? Number.POSITIVE_INFINITY : options.iterations;
    const keyField = options["schema.keyfield"];
    const pauseMs = options["max.interval"];
    const schemas = options["schema.generation.enabled"]
      ? { keySchema: { type: "string" } as const, valueSchema: schemaOf(options.quickstart) }
      : {};
    for (let next = offset.next; next < end && !signal.aborted; next++) {
      const value = sampleOf(options.quickstart, next, options["random.seed"] ?? 0);
      yield {
        ...(topic === null ? {} : { topic }),
        key: String(getField(value, keyField) ?? value[keyFields[options.quickstart] ?? "userid"]),
        value,
        ...schemas,
        offset: { next: next + 1 },
      };
      if (pauseMs > 0) await sleep(Math.random() * pauseMs, null, { signal }).catch(() => {});
    }
  },
});
