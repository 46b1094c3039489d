// adapter: a list of topics in one line.
import { Fragment, type ReactNode } from "react";
import { TopicLink } from "../ui/links.tsx";

const shownMax = 20;

export function TopicLinks({ names }: { names: readonly string[] }): ReactNode {
  if (names.length === 0) return "–";
  return (
    <>
      {[...new Set(names.slice(0, shownMax))].map((name, at) => (
        <Fragment key={name}>
          {at > 0 && ", "}
          <TopicLink name={name} />
        </Fragment>
      ))}
      {names.length > shownMax && ` and ${names.length - shownMax} more`}
    </>
  );
}
