// test: templates expand to the connectors that a worker would report.
import { expect, it } from "vitest";
import { expandTemplate, readTemplate } from "./templates.ts";

it("trims names as the worker does, so that apply --delete keeps the connector", () => {
  const template = readTemplate({ template: "lake", parameters: { table: {} }, config: {} });
  const use = { use: "lake", for: { table: ["orders "] } };
  expect(expandTemplate(use, new Map([["lake", template]]))).toMatchObject([
    { name: "lake-orders", config: { name: "lake-orders" } },
  ]);
});
