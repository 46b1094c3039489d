// adapter: a list of topics in one line.
import "./streams.css";
import type { ReactNode } from "react";
import { TopicLink } from "../ui/links.tsx";

const shownMax = 20;

export function TopicLinks({ names }: { names: readonly string[] }): ReactNode {
  if (names.length === 0) return "–";
  return (
    <span className="topic-links">
      {[...new Set(names.slice(0, shownMax))].map((name) => (
        <TopicLink key={name} name={name} />
      ))}
      {names.length > shownMax && <span>{`+${names.length - shownMax}`}</span>}
    </span>
  );
}
