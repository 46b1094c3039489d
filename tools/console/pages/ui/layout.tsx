// The parts of a page, from top to bottom: title and actions, key figures, tabs, cards.
import { type ReactNode, useEffect } from "react";
import { Icon, type IconName } from "./icon.tsx";
import { Text, visible } from "./text.tsx";
import { href, type Parameters, useView } from "./view.ts";

export type Tone = "good" | "warning" | "bad" | "info" | "plain";

interface PageProps {
  readonly title: string;
  /** The list that this page belongs to. */
  readonly parent?: { readonly page: string; readonly title: string };
  /** Badges beside the title. */
  readonly status?: ReactNode;
  readonly actions?: ReactNode;
  readonly children: ReactNode;
}

export function Page({ title, parent, status, actions, children }: PageProps): ReactNode {
  useEffect(() => {
    document.title = `${visible(title)} · Ottla`;
  }, [title]);
  return (
    <>
      <div className="page-head">
        {parent && (
          <a className="parent" href={href(parent.page)}>
            {parent.title}
            <Icon name="right" />
          </a>
        )}
        <h1>
          <Text>{title}</Text>
        </h1>
        {status}
        <div className="actions">{actions}</div>
      </div>
      {children}
    </>
  );
}

export function Figures({ children }: { children: ReactNode }): ReactNode {
  return <dl className="figures">{children}</dl>;
}

interface FigureProps {
  readonly label: string;
  readonly children: ReactNode;
  readonly note?: ReactNode;
  /** Only for a figure that needs attention. */
  readonly tone?: "warning" | "bad" | undefined;
}

export function Figure({ label, children, note, tone }: FigureProps): ReactNode {
  return (
    <div className={`figure ${tone ?? ""}`}>
      <dt>{label}</dt>
      <dd>
        {tone && <Icon name={tone} />}
        {children}
      </dd>
      {note !== undefined && <dd className="note">{note}</dd>}
    </div>
  );
}

/** The tab that the URL names, or else the first. */
export function useTab<Id extends string>(tabs: Readonly<Record<Id, ReactNode>>): Id {
  const tab = useView().parameters.get("tab");
  return (tab !== null && Object.hasOwn(tabs, tab) ? tab : Object.keys(tabs)[0]) as Id;
}

/** `tabs` maps ids to labels. `keep` has the parameters that all tabs share, such as the topic's name. */
export function Tabs({
  tabs,
  keep,
}: {
  tabs: Readonly<Record<string, ReactNode>>;
  keep?: Parameters;
}): ReactNode {
  const { page } = useView();
  const current = useTab(tabs);
  return (
    <nav className="tabs" aria-label="Tabs">
      {Object.entries(tabs).map(([tab, label]) => (
        <a key={tab} href={href(page, { ...keep, tab })} aria-current={tab === current ? "page" : undefined}>
          {label}
        </a>
      ))}
    </nav>
  );
}

interface CardProps {
  readonly title?: ReactNode;
  readonly note?: ReactNode;
  readonly actions?: ReactNode;
  /** No padding, for a table. */
  readonly isFlush?: boolean;
  readonly children: ReactNode;
}

export function Card({ title, note, actions, isFlush = false, children }: CardProps): ReactNode {
  return (
    <section className="card">
      {(title || actions) && (
        <div className="card-head">
          {title && <h2>{title}</h2>}
          {note && <span className="muted">{note}</span>}
          {actions && <div className="actions">{actions}</div>}
        </div>
      )}
      <div className={isFlush ? "card-body flush" : "card-body"}>{children}</div>
    </section>
  );
}

export function Badge({ tone = "plain", children }: { tone?: Tone; children: ReactNode }): ReactNode {
  return (
    <span className={`badge ${tone}`}>
      {tone !== "plain" && tone !== "info" && <Icon name={tone} />}
      {children}
    </span>
  );
}

interface NoticeProps {
  readonly tone: Exclude<Tone, "plain">;
  readonly title?: ReactNode;
  /** A message from the cluster, in place of children. */
  readonly text?: string;
  readonly actions?: ReactNode;
  readonly children?: ReactNode;
}

export function Notice({ tone, title, text, actions, children }: NoticeProps): ReactNode {
  return (
    <div className={`notice ${tone}`} role={tone === "bad" ? "alert" : "status"}>
      <Icon name={tone} />
      <div className="notice-text">
        {title && <strong>{title} </strong>}
        {text === undefined ? children : <Text>{text}</Text>}
      </div>
      {actions && <div className="actions">{actions}</div>}
    </div>
  );
}

interface EmptyProps {
  readonly icon?: IconName;
  readonly title: string;
  /** Why there is nothing, and what to do about it. */
  readonly children?: ReactNode;
  readonly actions?: ReactNode;
}

export function Empty({ icon = "info", title, children, actions }: EmptyProps): ReactNode {
  return (
    <div className="empty">
      <Icon name={icon} />
      <strong>{title}</strong>
      {children && <div className="muted">{children}</div>}
      {actions && <div className="actions">{actions}</div>}
    </div>
  );
}

/** Labels and their values, in two columns. Values that are undefined are left out. */
export function Facts({ facts }: { facts: Readonly<Record<string, ReactNode>> }): ReactNode {
  const given = Object.entries(facts).filter(([, value]) => value !== undefined);
  return (
    <dl className="facts">
      {given.map(([label, value]) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}
