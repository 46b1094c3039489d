// Totals the sales of each shop in five-minute windows, and writes one result per window.
//
// Event time comes from the value, because tills that were offline send their sales later. Each window waits
// a minute for them, and `running.dropped()` counts those that arrive too late.
import { json, string, topic } from "ottla";
import { Streams, tumbling, type Windowed } from "ottla/streams";

export interface Sale {
  readonly cents: number;
  /** In ms since 1970. */
  readonly at: number;
}

export interface Revenue {
  readonly sales: number;
  readonly cents: number;
}

/** The key is the shop. */
export const sales = topic("sales", { key: string(), value: json<Sale>() });
export const revenue = topic("revenue", { key: json<Windowed<string>>(), value: json<Revenue>() });

export const app = new Streams("revenue-of-shops");

app
  .stream(sales, { time: (sale) => sale.at })
  .groupByKey()
  .window(tumbling({ sizeMs: 5 * 60_000, graceMs: 60_000, emit: "final" }))
  .aggregate("revenue", {
    initial: (): Revenue => ({ sales: 0, cents: 0 }),
    add: (total, sale) => ({ sales: total.sales + 1, cents: total.cents + sale.cents }),
  })
  .to(revenue);

if (import.meta.main)
  await app.run({
    bootstrap: process.env.BOOTSTRAP ?? "127.0.0.1:9092",
    guarantee: "exactlyOnce",
    // At night there are no sales that would close the last window.
    closeIdleAfterMs: 2 * 60_000,
  });
