// test: applications whose lookups are timed. The value of a customer is `CITY:VERSION`.
import type * as Client from "../../../client/index.ts";
import type { Streams, Table } from "../../../streams/index.ts";

export type Case = (typeof cases)[number];
export const cases = [
  "direct",
  "global",
  "stream repartitioned",
  "rekeyed",
  "aggregated",
  "foreign key",
  "foreign key, lagging",
  "two foreign keys",
] as const;

export const versionOf = (customer: string | null): number => Number(customer?.split(":")[1] ?? -1);

/** Each result has the order's value, a space, and the customer's version that it has found. */
export function defineCase(app: Streams, name: Case, { string, topic }: typeof Client, prefix = ""): void {
  const named = (each: string) => topic(prefix + each, { key: string(), value: string() });
  const orders = app.stream(named("orders"));
  const join = (order: string, customer: string | null): string => `${order} ${versionOf(customer)}`;
  const joinWith = (left: Table<string, string>, right: string): Table<string, string> =>
    left.join(app.table(named(right)), {
      name: `with-${right}`,
      foreignKey: (customer) => customer.split(":")[0]!,
      join: (customer) => customer,
    });
  const customers = (): Table<string, string> => {
    if (name === "rekeyed") return app.stream(named("customers")).repartition("moved").toTable("by-key");
    if (name === "aggregated") {
      const updates = app.stream(named("customers")).groupBy("by-key", (_value, key) => key, string());
      return updates.reduce("latest", (_earlier, later) => later);
    }
    const table = app.table(named("customers"));
    if (name === "two foreign keys") return joinWith(joinWith(table, "cities"), "regions");
    return name.startsWith("foreign key") ? joinWith(table, "cities") : table;
  };
  const stream = name === "stream repartitioned" ? orders.repartition("moved") : orders;
  const joined =
    name === "global"
      ? stream.leftJoin(app.globalTable(named("customers")), { key: (_order, key) => key, join })
      : stream.leftJoin(customers(), join);
  joined.to(named("results"));
}

/** Of the topics of one case in one run. */
export const prefixOf = (run: string, name: Case): string => `${run}-${cases.indexOf(name)}-`;
