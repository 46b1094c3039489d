// Draws a run of failovers as SVG: the phases of each round as stacked bars, and the distribution of
// the gaps. Rounds without phases show the delays of the application instead.
// It is legible on light and dark backgrounds.
import { escaped, niceTop } from "../../../base/svg.ts";
import { failoverPhases, type PhaseName } from "../../operations/timeline/phases.ts";
import { type FailoverReport, type FailoverRound, phaseTitles, type Round } from "./report.ts";

const size = { width: 760, height: 430 };
const bars = { left: 60, right: 500, top: 70, bottom: 350 };
const spread = { left: 560, right: 740 };
const ticks = 5;
const colours: Readonly<Record<PhaseName, string>> = {
  notice: "#d62728",
  elect: "#9467bd",
  publish: "#ff7f0e",
  firstWrite: "#2ca02c",
};
const gapColour = "#1f77b4";

const delayBars = [
  ["calmMs", "calm", colours.firstWrite],
  ["medianMs", "median", gapColour],
  ["longestMs", "longest", colours.notice],
] as const;

export function failoverPicture(report: FailoverReport<Round>): string {
  const rounds = report.rounds.filter((round) => "phases" in round);
  const heights = report.rounds.flatMap((round) =>
    "phases" in round ? [round.gapMs, sumOf(round)] : [round.delay.longestMs, round.delay.calmMs],
  );
  const top = niceTop(Math.max(0, ...heights));
  const y = (ms: number): number => bars.bottom - (ms / top) * (bars.bottom - bars.top);
  const title = titleOf(report);
  const parts = [
    `<title>${escaped(title)}</title>`,
    text(bars.left, 26, title, 'font-size="15" font-weight="bold"'),
    text(bars.left - 8, bars.top - 12, "ms", 'text-anchor="end"'),
    ...Array.from({ length: ticks + 1 }, (_, tick) => axis((top * tick) / ticks, y)),
    ...(rounds.length < report.rounds.length
      ? delayChart(report.rounds, y)
      : phaseChart({ ...report, rounds }, y)),
  ];
  const view = `viewBox="0 0 ${size.width} ${size.height}" width="${size.width}" height="${size.height}"`;
  const style = 'font-family="sans-serif" font-size="12" fill="#777"';
  return `<svg xmlns="http://www.w3.org/2000/svg" ${view} ${style}>\n${parts.join("\n")}\n</svg>\n`;
}

const middle = 'text-anchor="middle"';

function phaseChart(report: FailoverReport, y: (ms: number) => number): string[] {
  const { rounds } = report;
  return [
    ...rounds.map((round, at) => bar(round, at, rounds.length, y)),
    text((bars.left + bars.right) / 2, bars.bottom + 36, "round, and the broker that failed", middle),
    ...failoverPhases.map((name, at) => legend(at, colours[name], phaseTitles[name])),
    legend(failoverPhases.length, gapColour, phaseTitles.gap),
    ...distribution(report, y),
  ];
}

function delayChart(rounds: readonly Round[], y: (ms: number) => number): string[] {
  const step = (spread.right - bars.left) / rounds.length;
  const width = Math.min(40, step / 4);
  const drawn = rounds.flatMap(({ number, delay }, at) => {
    const centre = bars.left + step * (at + 0.5);
    const boxes = delayBars.map(([key, name, colour], place) => {
      const ms = delay![key];
      const corner = `x="${n(centre + (place - 1.5) * width)}" y="${n(y(ms))}"`;
      const box = `${corner} width="${n(width)}" height="${n(y(0) - y(ms))}"`;
      return `<rect ${box} fill="${colour}"><title>${name} ${n(ms)} ms</title></rect>`;
    });
    const isLabelled = at % Math.ceil(rounds.length / 12) === 0;
    return isLabelled ? [...boxes, text(centre, bars.bottom + 18, String(number), middle)] : boxes;
  });
  return [
    ...drawn,
    text((bars.left + spread.right) / 2, bars.bottom + 36, "time from send to consumer, by round", middle),
    ...delayBars.map(([, name, colour], at) => legend(at, colour, name)),
  ];
}

function titleOf({ kill, strike, rounds }: FailoverReport<Round>): string {
  const whom = /^\d+$/.test(kill) ? `broker ${kill}` : kill === "random" ? "a random broker" : `the ${kill}`;
  const what = {
    kill: "kill -9 of",
    pause: "pause of",
    isolate: "isolation of",
    stop: "graceful stop of",
    slow: "slow CPU of",
    "slow-disk": "slow disk of",
  };
  return `${what[strike]} ${whom}, ${rounds.length} round${rounds.length === 1 ? "" : "s"}`;
}

function sumOf({ phases }: FailoverRound): number {
  return failoverPhases.reduce((sum, name) => sum + (phases[name] ?? 0), 0);
}

function axis(value: number, y: (ms: number) => number): string {
  const at = n(y(value));
  const line = `<line x1="${bars.left}" y1="${at}" x2="${spread.right}" y2="${at}" stroke="#8884"/>`;
  return line + text(bars.left - 8, y(value) + 4, String(Number(value.toPrecision(3))), 'text-anchor="end"');
}

function bar(round: FailoverRound, at: number, count: number, y: (ms: number) => number): string {
  const step = (bars.right - bars.left) / count;
  const width = Math.min(40, step * 0.7);
  const x = bars.left + step * (at + 0.5) - width / 2;
  let sum = 0;
  const stacked = failoverPhases.map((name) => {
    const ms = round.phases[name] ?? 0;
    const from = sum;
    sum += ms;
    const height = y(from) - y(sum);
    const box = `x="${n(x)}" y="${n(y(sum))}" width="${n(width)}" height="${n(height)}"`;
    return `<rect ${box} fill="${colours[name]}"><title>${phaseTitles[name]} ${n(ms)} ms</title></rect>`;
  });
  const gap = n(y(round.gapMs));
  const mark =
    `<line x1="${n(x - 4)}" y1="${gap}" x2="${n(x + width + 4)}" y2="${gap}" ` +
    `stroke="${gapColour}" stroke-width="3"><title>gap ${n(round.gapMs)} ms</title></line>`;
  // With many rounds the labels would overlap.
  const every = Math.ceil(count / 12);
  const label =
    at % every === 0
      ? text(x + width / 2, bars.bottom + 18, `${round.number} (${round.victim})`, middle)
      : "";
  return stacked.join("") + mark + label;
}

/** The gap of each round as a dot, with lines for the median and the worst. */
function distribution({ rounds, distributions }: FailoverReport, y: (ms: number) => number): string[] {
  const { gap } = distributions;
  if (gap === null) return [];
  const centre = (spread.left + spread.right) / 2;
  const dots = rounds.map(({ gapMs, number }) => {
    // Spreads dots of similar gaps sideways, always in the same way.
    const x = centre - 30 + ((number * 37) % 60);
    return `<circle cx="${n(x)}" cy="${n(y(gapMs))}" r="4" fill="${gapColour}" fill-opacity="0.6"/>`;
  });
  const line = (name: string, ms: number, above: boolean): string => {
    const at = n(y(ms));
    const drawn =
      `<line x1="${spread.left}" y1="${at}" x2="${spread.right}" y2="${at}" stroke="${gapColour}" ` +
      'stroke-dasharray="4 3"/>';
    return (
      drawn + text(spread.right, y(ms) + (above ? -6 : 15), `${name} ${Math.round(ms)}`, 'text-anchor="end"')
    );
  };
  return [
    text(centre, bars.bottom + 36, "gap of the writer", middle),
    ...dots,
    line("median", gap.median, false),
    line("worst", gap.worst, true),
  ];
}

function legend(at: number, colour: string, name: string): string {
  const x = bars.left + [0, 80, 150, 230, 330][at]!;
  const square = `<rect x="${x}" y="${size.height - 26}" width="12" height="12" fill="${colour}"/>`;
  return square + text(x + 18, size.height - 16, name, "");
}

function text(x: number, y: number, content: string, further: string): string {
  return `<text x="${n(x)}" y="${n(y)}" ${further}>${escaped(content)}</text>`;
}

function n(value: number): string {
  return String(Math.round(value * 10) / 10);
}
