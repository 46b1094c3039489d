// The report of a load as one self-contained HTML page: setup, main figures, charts, a table of
// all figures, and failures. It is legible in light and dark mode, on small screens and on paper.

import { escaped, figure } from "../../../base/svg.ts";
import type { PointResult, SideResult } from "../../bench/run/run-types.ts";
import { warmUpText } from "../../bench/warm-up.ts";
import { type Chart, chartStyle, chartSvg, font } from "./chart.ts";
import {
  failuresOf,
  loadText,
  machineLine,
  nameColumns,
  type PointsReport,
  pointText,
  ratioText,
  runCells,
  unsteadyLines,
} from "./report.ts";
import { overviewCharts, pointCharts, steadyCharts } from "./run-charts.ts";

export function runHtml(report: PointsReport): string {
  const { points, title } = report;
  const steady = points.length > 1 ? steadyCharts(points) : [];
  // For a steady load the charts over time matter, not those by number of partitions.
  const overview = steady.length > 0 ? [] : overviewCharts(points, report.load.isEvents);
  const sections = [
    `<h1>${escaped(title)}</h1>`,
    `<p class="sub">${escaped(loadText(report.load))}</p>`,
    facts(report),
    failed(points),
    cards(points),
    ...(steady.length > 0 ? ["<h2>Throughput over time</h2>", charts(steady)] : []),
    ...(overview.length > 0 ? ["<h2>Against the number of partitions</h2>", charts(overview)] : []),
    ...(points.length === 1 ? [charts(pointCharts(points[0]!))] : []),
    "<h2>All figures</h2>",
    figures(points),
    ...(points.length > 1 ? ["<h2>Each point</h2>", ...points.map(pointSection)] : []),
    notes(report),
  ];
  return htmlPage(title, sections.filter((section) => section !== "").join("\n"));
}

function facts({ date, ottla, machine, systems, warmUps, load, pairs, command }: PointsReport): string {
  const runs = pairs === 1 ? "one run of each" : `${pairs} runs of each, A B A B`;
  const [measured, warmed] = [load.measureMs, load.warmupMs].map((ms) => `${figure(ms / 1_000)} s`);
  const warm = `each measured for ${measured} after ${warmed} of warm-up`;
  const all = [
    ["Date", date.replace("T", " ").replace(/\.\d+Z$/, " UTC")],
    ["Machine", machineLine(machine)],
    ["Version", `Ottla ${ottla}`],
    ["Systems", systems.map(({ name, bootstrap }) => `${name} (${bootstrap})`).join("; ")],
    ...warmUps.map((warmUp) => ["Warm-up", warmUpText(warmUp)]),
    ["Runs", `${runs}; ${warm}`],
  ];
  const list = all.map(([name, value]) => `<dt>${name}</dt><dd>${escaped(value!)}</dd>`);
  return `<dl>${list.join("")}</dl>\n<pre><code>${escaped(command)}</code></pre>`;
}

function failed(points: readonly PointResult[]): string {
  const lines = [...failuresOf(points), ...unsteadyLines(points)];
  return lines.map((line) => `<p class="bad"><strong>${escaped(line)}</strong></p>`).join("\n");
}

/** For the only point, or for the one with the highest throughput of the first system. */
function cards(points: readonly PointResult[]): string {
  const whole = points.filter(({ sides }) => sides[0]?.summary);
  const rate = (point: PointResult): number => point.sides[0]!.summary!.megabytesPerSecond.median;
  const best = whole.reduce<PointResult | null>((one, other) => {
    return one === null || rate(other) > rate(one) ? other : one;
  }, null);
  if (best === null) return "";
  const where = points.length === 1 ? "" : `at ${pointText(best)}`;
  const ratios = best.ratios.flatMap(({ over, throughput, p99 }) => {
    const stats = [
      ["throughput", ratioText(throughput)],
      ["p99", ratioText(p99)],
    ].flatMap(([name, text]) => (text ? [stat(text.split(" ")[0]!, name!)] : []));
    return stats.length === 0 ? [] : [card(`${best.sides[0]!.name} over ${over}`, "", stats)];
  });
  const all = [...best.sides.flatMap((side, at) => sideCard(side, at, where)), ...ratios];
  return `<div class="cards">\n${all.join("\n")}\n</div>`;
}

function sideCard({ name, summary }: SideResult, colour: number, where: string): string[] {
  if (summary === null) return [];
  const { megabytesPerSecond, recordsPerSecond, waits, readers } = summary;
  const stats = [
    stat(figure(megabytesPerSecond.median), "MB/s"),
    stat(figure(recordsPerSecond.median), "records/s"),
    ...(waits === null ? [] : [stat(figure(waits.p99Ms.median), "ms p99")]),
    ...(readers === null ? [] : [stat(figure(readers.waits.p99Ms.median), "ms p99 end to end")]),
  ];
  const key = `<span class="key k${colour}"></span>`;
  return [card(where === "" ? name : `${name} ${where}`, key, stats)];
}

/** `key` and `stats` are HTML. */
function card(title: string, key: string, stats: readonly string[]): string {
  const statistics = `<div class="stats">${stats.join("")}</div>`;
  return `<div class="card"><div class="t">${key}${escaped(title)}</div>${statistics}</div>`;
}

function stat(value: string, unit: string): string {
  return `<div><span class="n">${escaped(value)}</span> <span class="u">${escaped(unit)}</span></div>`;
}

function charts(all: readonly Chart[]): string {
  const drawn = all.map((chart) => `<figure>${chartSvg(chart)}</figure>`);
  return `<div class="charts">\n${drawn.join("\n")}\n</div>`;
}

function figures(points: readonly PointResult[]): string {
  const { head, rows } = runCells(points);
  const cell = (tag: string, text: string, at: number): string =>
    `<${tag}${at > 0 && at < nameColumns ? ' class="l"' : ""}>${escaped(text)}</${tag}>`;
  const lines = rows.map(({ cells, failed: reason }) => {
    if (reason === null)
      return cells.map((text, at) => (at < nameColumns ? cell("td", text, at) : spread(text))).join("");
    const names = cells.slice(0, nameColumns).map((text, at) => cell("td", text, at));
    const span = head.length - nameColumns;
    return `${names.join("")}<td class="bad" colspan="${span}">failed: ${escaped(reason)}</td>`;
  });
  const heads = head.map((text, at) => cell("th", text, at)).join("");
  const body = lines.map((line) => `<tr>${line}</tr>`).join("\n");
  const table = `<thead><tr>${heads}</tr></thead>\n<tbody>\n${body}\n</tbody>`;
  return `<div class="wide"><table>\n${table}\n</table></div>`;
}

/** Minimum and maximum are below the median. */
function spread(cell: string): string {
  const [middle, around] = cell.replace(")", "").split(" (");
  const below = around === undefined ? "" : `<small>${escaped(around)}</small>`;
  return `<td>${escaped(middle!)}${below}</td>`;
}

function pointSection(point: PointResult): string {
  const drawn = pointCharts(point);
  if (drawn.length === 0) return "";
  return `<details><summary>${escaped(pointText(point))}</summary>\n${charts(drawn)}\n</details>`;
}

function notes({ load, pairs }: PointsReport): string {
  const waits =
    load.recordsPerSecond === null
      ? "Latency runs from sending a request to its response. Every connection is kept busy, " +
        "so latency grows with the load."
      : "Latency runs from when a request was due, even if it was sent later, to its response.";
  const middle = "Each figure is the median of its runs, with the range in parentheses or as a bar";
  const most = "max is the highest latency of any run";
  const ratio = "a ratio is the median of the pairs' ratios";
  const acknowledged = load.steady
    ? "acknowledged records that were not found are reported as missing"
    : "the count matched the acknowledged records";
  const counted = load.acks === 0 ? "the count matched the records sent" : acknowledged;
  return [
    "<footer>",
    load.acks === 0
      ? "<p>With acks=0 there are no responses, so latency is not measured.</p>"
      : `<p>${waits} MB are 10<sup>6</sup> bytes of values, before compression.</p>`,
    pairs > 1
      ? `<p>${middle}; ${most}; ${ratio}.</p>`
      : "<p>There was only one run, so the variation is unknown.</p>",
    `<p>After each run the records in the topic were counted: ${counted}.</p>`,
    "</footer>",
  ].join("\n");
}

const style = `
*{box-sizing:border-box}
body{margin:0;background:var(--bg);color:var(--fg);font:15px/1.5 ${font}}
main{max-width:1200px;margin:0 auto;padding:clamp(16px,3vw,40px)}
h1{font-size:clamp(22px,3vw,30px);line-height:1.2;letter-spacing:-.01em;margin:0 0 4px}
h2{font-size:18px;margin:40px 0 12px;letter-spacing:-.005em}
p{margin:8px 0;max-width:75ch}
.sub{color:var(--muted)}
code{font:13px/1.45 ui-monospace,SFMono-Regular,Menlo,Consolas,monospace}
pre{margin:14px 0;padding:10px 14px;border:1px solid var(--line);border-radius:8px;background:var(--card);
overflow-x:auto;white-space:pre}
dl{display:grid;grid-template-columns:max-content 1fr;gap:2px 18px;margin:14px 0;font-size:14px}
dt{color:var(--muted)}dd{margin:0;overflow-wrap:anywhere}
.cards{display:flex;flex-wrap:wrap;gap:12px;margin:20px 0}
.card{border:1px solid var(--line);border-radius:10px;padding:12px 18px 14px;background:var(--card)}
.card{flex:1 1 auto}
.card .t{font-size:14px;font-weight:600}
.stats{display:flex;flex-wrap:wrap;gap:6px 28px;margin-top:6px}
.n{font-size:25px;font-weight:650;letter-spacing:-.02em;font-variant-numeric:tabular-nums;line-height:1.25}
.u{font-size:13px;color:var(--muted)}
.key{display:inline-block;width:10px;height:10px;border-radius:3px;margin-right:7px}
.charts{display:grid;grid-template-columns:repeat(auto-fit,minmax(min(100%,460px),1fr));gap:16px}
figure{margin:0;border:1px solid var(--line);border-radius:10px;padding:10px 8px 4px;background:var(--card)}
svg{display:block;width:100%;height:auto}
${chartStyle}
.wide{overflow-x:auto;border:1px solid var(--line);border-radius:10px;background:var(--card)}
table{border-collapse:collapse;width:100%;font-size:13.5px;font-variant-numeric:tabular-nums}
th,td{padding:7px 8px;text-align:right;border-top:1px solid var(--grid);vertical-align:top}
td{white-space:nowrap}td small{display:block;color:var(--muted);font-size:11.5px}
th{border-top:0;color:var(--muted);font-weight:600;font-size:12.5px;vertical-align:bottom}
.l{text-align:left}
.bad{color:var(--s4);white-space:normal;text-align:left;overflow-wrap:anywhere}
details{border:1px solid var(--line);border-radius:10px;margin:10px 0;padding:0 14px;background:var(--card)}
details[open]{padding-bottom:14px}details figure{background:transparent}
summary{cursor:pointer;padding:10px 0;font-weight:600}
footer{margin-top:40px;color:var(--muted);font-size:13px}
@media(max-width:520px){dl{grid-template-columns:1fr}dd{margin-bottom:6px}}
@media print{figure,.card,tr{break-inside:avoid}}
`;

/** `body` is HTML. */
function htmlPage(title: string, body: string): string {
  const head = [
    '<meta charset="utf-8">',
    '<meta name="viewport" content="width=device-width,initial-scale=1">',
    `<title>${escaped(title)}</title>`,
    `<style>${style}</style>`,
  ];
  return `<!doctype html>
<html lang="en">
<head>
${head.join("\n")}
</head>
<body>
<main>
${body}
</main>
</body>
</html>
`;
}
