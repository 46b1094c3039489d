// test: the plot has a dot for every value, and a gap in the line where a value is unknown.
import { expect, it } from "vitest";
import { linePlot } from "./line-plot.ts";

it("draws each line, broken where nothing is known", () => {
  const plot = {
    title: "rate < all & more",
    places: "partitions",
    unit: "MB/s",
    at: [1, 6, 24],
    lines: [
      { name: "one", values: [0, 50, 100] },
      { name: "two", values: [100, null, 0] },
    ],
  };
  const svg = linePlot(plot);
  expect(svg).toContain(">rate &lt; all &amp; more</text>");
  expect(svg).toContain("<title>rate &lt; all &amp; more</title>");
  expect(svg).toContain('d="M70 345L300 197.5L530 50.0"'.replace("50.0", "50"));
  expect(svg).toContain('d="M70 50M530 345"');
  expect(svg.match(/<circle /g)).toHaveLength(5);
  expect(svg.match(/>(one|two)<\/text>/g)).toHaveLength(2);
  const left = linePlot({ ...plot, at: [], lines: [] });
  expect(left).not.toContain("NaN");
});
