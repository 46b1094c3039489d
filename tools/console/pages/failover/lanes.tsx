// One lane for each node and one for the canary's waits, on a common time axis.
import { type ReactNode, useLayoutEffect, useRef, useState } from "react";
import type { Incident } from "../../server/failover/incidents.ts";
import type { Lanes } from "../../server/failover/routes.ts";
import type { Wait } from "../../server/failover/waits.ts";
import { clock, duration, moment, zone } from "../ui/amounts.ts";
import { visible } from "../ui/text.tsx";
import { brokerColor } from "../ui/theme.ts";
import { keyOf, phaseTitles, titleOf, zoomLink } from "./incident-list.tsx";

const left = 78;
const laneHeight = 44;
const waitsHeight = 86;
/** About the width of a character of the labels. */
const letter = 6.2;
const boldLetter = 7.2;

/** A span is labelled with a state, since an event would seem to happen where its label is. */
const absences: Partial<Record<Incident["cause"], string>> = {
  paused: "paused",
  silent: "not responding",
  fenced: "fenced",
};

interface Scale {
  readonly data: Lanes;
  /** Clamped to the axis. */
  readonly x: (ms: number) => number;
}

export function LaneChart({ data, focus }: { data: Lanes; focus: Incident | undefined }): ReactNode {
  const box = useRef<HTMLDivElement>(null);
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const resizes = new ResizeObserver(([entry]) => setWidth(entry!.contentRect.width));
    resizes.observe(box.current!);
    return () => resizes.disconnect();
  }, []);
  const { fromMs, toMs, nodes, incidents } = data;
  const room = Math.max(1, width - left);
  const x = (ms: number): number => left + Math.min(1, Math.max(0, (ms - fromMs) / (toMs - fromMs))) * room;
  const ids = [...new Set([...nodes.map(({ id }) => id), ...incidents.map(({ node }) => node)])];
  const top = focus?.phases ? 24 : 0;
  const waitsTop = top + ids.length * laneHeight;
  const bottom = waitsTop + waitsHeight;
  const originMs = focus?.startMs ?? 0;
  const ticks = ticksOf(fromMs - originMs, toMs - originMs, room / 90);
  const tickText = (ms: number): string =>
    focus
      ? `${ms < 0 ? "−" : ""}${duration(Math.abs(ms))}`
      : toMs - fromMs < 15_000
        ? moment(ms).slice(11, 23)
        : clock(ms);
  return (
    <div ref={box} className="lanes">
      <svg
        width={width}
        height={bottom + (focus ? 22 : 34)}
        aria-label="Timeline of the nodes and the canary's waits"
      >
        {ticks.map((ms, at) => (
          <g key={ms} transform={`translate(${x(originMs + ms)})`}>
            <line className="grid" y1={top} y2={bottom + 4} />
            {x(originMs + ms) < width - 28 && (
              <text y={bottom + 17} textAnchor="middle">
                {tickText(ms)}
              </text>
            )}
            {!focus && zone(ms) !== zone(ticks[at - 1]) && (
              <text y={bottom + 30} textAnchor="middle">
                {zone(ms)}
              </text>
            )}
          </g>
        ))}
        {focus && <PhaseBands incident={focus} x={x} bottom={bottom} />}
        {ids
          .sort((a, b) => a - b)
          .map((id, at) => (
            <g key={id} transform={`translate(0 ${top + at * laneHeight})`}>
              <Lane id={id} data={data} x={x} />
            </g>
          ))}
        <g transform={`translate(0 ${waitsTop})`}>
          <WaitLane data={data} x={x} />
        </g>
      </svg>
    </div>
  );
}

function ticksOf(fromMs: number, toMs: number, countMax: number): number[] {
  const steps = [10, 20, 50, 100, 200, 500, 1e3, 2e3, 5e3, 1e4, 3e4, 6e4, 12e4, 3e5, 6e5, 18e5, 36e5];
  const step = steps.find((one) => (toMs - fromMs) / one <= countMax) ?? 216e5;
  const ticks: number[] = [];
  for (let ms = Math.ceil(fromMs / step) * step; ms <= toMs; ms += step) ticks.push(ms + 0);
  return ticks;
}

function PhaseBands({
  incident,
  x,
  bottom,
}: Pick<Scale, "x"> & { incident: Incident; bottom: number }): ReactNode {
  let endMs = incident.startMs;
  return phaseTitles.map(([name, title]) => {
    const ms = incident.phases?.[name] ?? Number.NaN;
    const from = x(endMs);
    // After an unknown phase, the places of the others are unknown too.
    endMs += ms;
    const width = x(endMs) - from;
    if (!(width > 0)) return null;
    const text = [`${title} ${duration(ms)}`, title].find((one) => one.length * boldLetter < width);
    return (
      <g key={name} className={`band phase-${name}`} transform={`translate(${from})`}>
        <title>{`${title} ${duration(ms)}`}</title>
        <rect className="wash" y={18} width={width} height={bottom - 18} />
        <rect y={16} width={width} height={4} />
        <text x={width / 2} y={11} textAnchor="middle">
          {text}
        </text>
      </g>
    );
  });
}

function Span(
  props: Scale & { fromMs: number; toMs: number | null; variant: string; text: string },
): ReactNode {
  const { data, x, fromMs, variant, text } = props;
  const toMs = props.toMs ?? data.nowMs;
  if (toMs < data.fromMs || fromMs > data.toMs || toMs <= fromMs) return null;
  const width = Math.max(2, x(toMs) - x(fromMs));
  return (
    <g className={variant} transform={`translate(${x(fromMs)})`}>
      <rect y={19} width={width} height={18} rx={3} />
      {text.length * letter + 16 < width && (
        <text x={width - 8} y={32} textAnchor="end">
          {text}
        </text>
      )}
    </g>
  );
}

function Lane({ id, ...scale }: Scale & { id: number }): ReactNode {
  const { data, x } = scale;
  const own = data.incidents.filter(({ node, cause }) => node === id && cause !== "moved");
  const notes = data.notes.filter(({ node }) => node === id);
  const sinceMs = data.nodes.find((node) => node.id === id)?.sinceMs ?? data.nowMs;
  // Later events come first: they are the results, and a label that has no room is left out.
  let takenFrom = x(data.toMs);
  const labelAt = (atMs: number, label: string): number | null => {
    // One letter more, for wide fonts and letters such as m.
    const width = (label.length + 1) * letter;
    const from = Math.max(left, Math.min(x(atMs) - width / 2, takenFrom - width));
    if (from + width < x(atMs) - 2 || from + width > takenFrom) return null;
    takenFrom = from - 2;
    return from + width / 2;
  };
  return (
    <g style={{ color: brokerColor(id) }}>
      <circle cx={5} cy={28} r={4.5} fill="currentColor" />
      <text className="name" x={15} y={32}>
        Node {id}
      </text>
      <Span {...scale} fromMs={sinceMs} toMs={null} variant="alive" text="" />
      {data.controllerTerms.map(({ node, startMs }, at) => {
        const nextMs = data.controllerTerms[at + 1]?.startMs ?? data.nowMs;
        const lost = own.findLast((one) => one.startMs >= startMs && one.cause !== "shutdown" && one.phases);
        const toMs = Math.min(nextMs, lost?.startMs ?? nextMs);
        return (
          node === id && (
            <Span key={startMs} {...scale} fromMs={startMs} toMs={toMs} variant="term" text="controller" />
          )
        );
      })}
      {own.map((one) => (
        <g key={keyOf(one)}>
          {one.backMs !== null && one.caughtUpMs !== null && (
            <Span {...scale} fromMs={one.backMs} toMs={one.caughtUpMs} variant="behind" text="catching up" />
          )}
          {(one.backMs ?? data.nowMs) >= data.fromMs && one.startMs <= data.toMs && (
            <a href={zoomLink(one)} aria-label={`Zoom to: ${titleOf(one)}`}>
              <title>{titleOf(one)}</title>
              <Span
                {...scale}
                fromMs={one.startMs}
                toMs={one.backMs}
                variant="away"
                text={absences[one.cause] ?? "down"}
              />
            </a>
          )}
        </g>
      ))}
      {notes.toReversed().map(({ atMs, text, label }, at) => {
        const labelX = label === null ? null : labelAt(atMs, label);
        return (
          // biome-ignore lint/suspicious/noArrayIndexKey: notes have no identity, and no state.
          <g key={at} className="note">
            <title>{`${moment(atMs)} ${visible(text)}`}</title>
            <circle cx={x(atMs)} cy={19} r={label === null ? 2.5 : 4} />
            {labelX !== null && (
              <text x={labelX} y={11} textAnchor="middle">
                {label}
              </text>
            )}
          </g>
        );
      })}
    </g>
  );
}

/** A wait grows while it lasts, so it is drawn as a ramp from sending to the acknowledgement. */
function WaitLane({ data, x }: Scale): ReactNode {
  const { canary, nowMs, toMs } = data;
  const isWaiting = canary.sentMs !== null && canary.sentMs <= toMs && nowMs - canary.sentMs > 100;
  const waits = [
    ...data.waits,
    ...(isWaiting ? [{ sentMs: canary.sentMs!, waitMs: nowMs - canary.sentMs! }] : []),
  ];
  const longest = Math.max(0, ...waits.map(({ waitMs }) => waitMs));
  const y = (ms: number): number => waitsHeight - Math.max(1.5, (ms / Math.max(100, longest)) * 60);
  const ramps = waits.map(({ sentMs, waitMs }) => {
    const fromMs = Math.max(sentMs, data.fromMs);
    const endMs = Math.min(sentMs + waitMs, toMs);
    const to = Math.max(x(endMs), x(fromMs) + 1);
    return `M${x(fromMs)} ${waitsHeight}V${y(fromMs - sentMs)}L${to} ${y(endMs - sentMs)}V${waitsHeight}z`;
  });
  const labelX = ({ sentMs, waitMs }: Wait): number => Math.max(left + 40, x(sentMs + waitMs));
  const peaks: Wait[] = [];
  for (const wait of waits.toSorted((a, b) => b.waitMs - a.waitMs)) {
    if (peaks.length > 0 && wait.waitMs < Math.max(150, longest / 4)) break;
    if (peaks.every((peak) => Math.abs(labelX(peak) - labelX(wait)) > 60)) peaks.push(wait);
  }
  return (
    <g className="waits">
      <text className="name" y={waitsHeight - 24}>
        Producer
      </text>
      <text y={waitsHeight - 9}>wait</text>
      <line className="grid" x1={left} x2={x(toMs)} y1={waitsHeight} y2={waitsHeight} />
      <path d={ramps.join("")} />
      {peaks.map(({ sentMs, waitMs }) => (
        <text key={sentMs} className="name" x={labelX({ sentMs, waitMs })} y={y(waitMs) - 5} textAnchor="end">
          {duration(waitMs)}
        </text>
      ))}
      {waits.length === 0 && (
        <text x={left + 10} y={waitsHeight - 16}>
          {canary.isOn ? "No canary writes in this period." : "Switch on the canary to measure it."}
        </text>
      )}
    </g>
  );
}
