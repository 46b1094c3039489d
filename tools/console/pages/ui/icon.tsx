// The icons, each one stroked path on a grid of 16 by 16. They always stand beside a text or label.
import type { ReactNode } from "react";

const paths = {
  overview: "M2.5 2.5h4.5v6H2.5zM9.5 2.5h4v3h-4zM9.5 8h4v5.5h-4zM2.5 11h4.5v2.5H2.5z",
  failover: "M1.5 8.5h3l2-5.5 3 10 2-4.5h3",
  brokers: "M2.5 2.5h11v4.5h-11zM2.5 9h11v4.5h-11zM5 4.75h.01M5 11.25h.01",
  topics: "M8 2l6 3-6 3-6-3zM2 8l6 3 6-3M2 11l6 3 6-3",
  groups:
    "M6 7.5a2.25 2.25 0 100-4.5 2.25 2.25 0 000 4.5z" +
    "M1.5 13.5a4.5 4 0 019 0M10.5 3.2a2.25 2.25 0 010 4.1M12 10a4 4 0 012.5 3.5",
  streams: "M1.5 6.5h3v3h-3zM11.5 2.5h3v3h-3zM11.5 10.5h3v3h-3zM4.5 8H8M11.5 4H8v8h3.5",
  connect: "M6 1.5v3M10 1.5v3M4 4.5h8V7a4 4 0 01-8 0zM8 11v3.5",
  transactions: "M2.5 5h11L11 2.5M13.5 11h-11L5 13.5",
  schemas: "M5.5 2.5C3 2.5 5 8 2 8c3 0 1 5.5 3.5 5.5M10.5 2.5C13 2.5 11 8 14 8c-3 0-1 5.5-3.5 5.5",
  access: "M3.5 7h9v6.5h-9zM5.5 7V5a2.5 2.5 0 015 0v2",
  benchmark: "M2.5 2.5v11h11M5 10.5l2.5-4 2.5 2 3.5-5",
  sun:
    "M8 10.5a2.5 2.5 0 100-5 2.5 2.5 0 000 5z" +
    "M8 1.5V3M8 13v1.5M1.5 8H3M13 8h1.5M3.4 3.4l1 1M11.6 11.6l1 1M3.4 12.6l1-1M11.6 4.4l1-1",
  moon: "M13.5 9.5a5.75 5.75 0 11-7-7 4.75 4.75 0 007 7z",
  good: "M8 14A6 6 0 108 2a6 6 0 000 12zM5.5 8.2l1.8 1.8 3.2-3.7",
  warning: "M8 2l6.5 11.5h-13zM8 6.5v3M8 11.5h.01",
  bad: "M8 14A6 6 0 108 2a6 6 0 000 12zM6 6l4 4M10 6l-4 4",
  info: "M8 14A6 6 0 108 2a6 6 0 000 12zM8 7.5V11M8 5.2h.01",
  search: "M7 11.5a4.5 4.5 0 100-9 4.5 4.5 0 000 9zM10.3 10.3l3.2 3.2",
  plus: "M8 3v10M3 8h10",
  close: "M4 4l8 8M12 4l-8 8",
  right: "M6 3.5L10.5 8 6 12.5",
  copy: "M5.5 5.5h8v8h-8zM10.5 3.5v-1h-8v8h1",
  edit: "M2.5 13.5l1-3.5 7.5-7.5 2.5 2.5-7.5 7.5zM9.5 4l2.5 2.5",
  calendar: "M2.5 3.5h11v10h-11zM2.5 6.5h11M5.5 2v2.5M10.5 2v2.5",
  columns: "M2.5 3h11v10h-11zM6.2 3v10M9.8 3v10",
  options: "M2.5 5h11M2.5 11h11M6 3v4M10 9v4",
  unfold: "M4.5 6L8 2.5 11.5 6M4.5 10L8 13.5l3.5-3.5",
  fold: "M4.5 2.5L8 6l3.5-3.5M4.5 13.5L8 10l3.5 3.5",
  play: "M4.5 2.5l8.5 5.5-8.5 5.5z",
  pause: "M5.5 3v10M10.5 3v10",
  power: "M8 2v6M4.5 4a5.5 5.5 0 107 0",
  download: "M8 2v8.5M4.5 7L8 10.5 11.5 7M2.5 13.5h11",
  trash: "M2.5 4.5h11M6 4.5v-2h4v2M4 4.5l.5 9h7l.5-9",
  rewind: "M2.5 2.5V6H6M2.9 6A5.5 5.5 0 112.7 9.5",
} as const;

export type IconName = keyof typeof paths;

export function Icon({ name }: { name: IconName }): ReactNode {
  return (
    <svg className="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={paths[name]} />
    </svg>
  );
}
