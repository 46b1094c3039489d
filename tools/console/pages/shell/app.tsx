// The frame around every page: the token prompt, the menu, and a message if a page crashes.
import { BrokerButtons } from "../failover/broker-buttons.tsx";
import "./shell.css";
import { Component, Fragment, type ReactNode, useCallback, useEffect, useRef, useState } from "react";
import { api, asProblem } from "../api/client.ts";
import { useHealth, usePolled } from "../api/polling.ts";
import { SessionContext, useSession } from "../api/session.ts";
import { currentToken, saveToken } from "../api/token.ts";
import { Button, Field, Input, ToolButton } from "../ui/controls.tsx";
import { Icon } from "../ui/icon.tsx";
import { Badge, Empty, Notice, Page } from "../ui/layout.tsx";
import { Loading, ProblemNotice } from "../ui/loaded.tsx";
import { toggleTheme, useIsDark } from "../ui/theme.ts";
import { Toasts } from "../ui/toasts.tsx";
import { href, useView } from "../ui/view.ts";
import logo from "./logo.svg";
import { menu } from "./menu.ts";

const brand = (
  <a className="brand" href={href("")}>
    <img src={logo} alt="" width={26} height={26} />
    <span>Ottla</span>
  </a>
);

export function App(): ReactNode {
  const session = usePolled(["session"], () => api.session.$get(), { everyMs: false });
  const problem = session.error && asProblem(session.error);
  if (session.data !== undefined && problem?.kind !== "token") {
    return (
      <SessionContext value={session.data}>
        <Frame />
      </SessionContext>
    );
  }
  const retry = <Button onClick={() => void session.refetch()}>Try again</Button>;
  return (
    <main className="entrance">
      {brand}
      <h1>Web console</h1>
      {problem === null && <Loading />}
      {problem?.kind === "token" ? (
        <TokenForm />
      ) : (
        problem && <ProblemNotice problem={problem} actions={retry} />
      )}
    </main>
  );
}

function TokenForm(): ReactNode {
  const [token, setToken] = useState("");
  const enter = (): void => {
    saveToken(token);
    location.reload();
  };
  return (
    <form className="stack" action={enter}>
      {currentToken() !== "" && (
        <Notice tone="warning">
          The stored token is not valid. Unless one is configured, it changes at each start.
        </Notice>
      )}
      <Field label="Token" hint="Open the link that ottla dev or ottla console printed, or paste it here.">
        <Input type="password" required value={token} onChange={setToken} />
      </Field>
      <Button type="submit" variant="primary">
        Open the console
      </Button>
    </form>
  );
}

function Frame(): ReactNode {
  const { page, parameters } = useView();
  const item = Object.values(menu)
    .flat()
    .find(({ pages }) => Object.hasOwn(pages, page));
  const Shown = item?.pages[page] ?? NoSuchPage;
  // Another topic or group is another page: nothing that was typed or loaded for one may stay for the next.
  const identity = `${page}?${parameters.get("name")}`;
  const main = useRef<HTMLElement>(null);
  const shownBefore = useRef(identity);
  useEffect(() => {
    if (shownBefore.current === identity) return;
    shownBefore.current = identity;
    main.current!.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [identity]);
  // On a phone, the menu scrolls sideways.
  const reveal = useCallback((link: HTMLElement | null) => {
    link?.parentElement?.scrollTo({ left: link.offsetLeft - innerWidth / 3 });
  }, []);
  return (
    <div className="frame">
      <header className="side">
        <Button className="button skip" onClick={() => main.current!.focus()}>
          Skip to the page
        </Button>
        {brand}
        <nav className="menu" aria-label="Pages">
          {Object.entries(menu).map(([section, items]) => (
            <Fragment key={section}>
              <span>{section}</span>
              {items.map((one) => (
                <a
                  key={one.title}
                  href={href(Object.keys(one.pages)[0]!)}
                  ref={one === item ? reveal : undefined}
                  title={one.title}
                  aria-current={one === item ? "page" : undefined}
                >
                  <Icon name={one.icon} />
                  <span>{one.title}</span>
                </a>
              ))}
            </Fragment>
          ))}
        </nav>
        <SideFoot />
      </header>
      <main ref={main} tabIndex={-1}>
        {page !== "" && page !== "failover" && <HealthBanner />}
        <CrashGuard key={identity}>
          <Shown />
        </CrashGuard>
      </main>
      <Toasts />
    </div>
  );
}

function SideFoot(): ReactNode {
  const { bootstrap, isDev, isReadOnly } = useSession();
  const isDark = useIsDark();
  const label = `Switch to the ${isDark ? "light" : "dark"} theme`;
  return (
    <div className="side-foot">
      <div>
        {isDev && <Badge>Dev cluster</Badge>}
        {isReadOnly && <Badge tone="info">Read-only</Badge>}
        <code title={bootstrap}>{bootstrap.split(",", 1)[0]}</code>
      </div>
      <ToolButton icon={isDark ? "sun" : "moon"} label={label} onClick={toggleTheme} />
    </div>
  );
}

function NoSuchPage(): ReactNode {
  return (
    <Page title="No such page">
      <Empty title="This link leads nowhere">Choose a page from the menu.</Empty>
    </Page>
  );
}

/** React would otherwise leave the whole window blank. */
class CrashGuard extends Component<{ children: ReactNode }, { error: unknown }> {
  override state = { error: null };

  static getDerivedStateFromError(error: unknown): { error: unknown } {
    return { error };
  }

  override render(): ReactNode {
    if (this.state.error === null) return this.props.children;
    const retry = <Button onClick={() => this.setState({ error: null })}>Try again</Button>;
    return (
      <Page title="This page could not be shown">
        <ProblemNotice problem={asProblem(this.state.error)} actions={retry} />
      </Page>
    );
  }
}

/** One line above a page while brokers or the controller are missing. */
function HealthBanner(): ReactNode {
  const health = useHealth();
  if (!health?.banner) return null;
  const buttons = health.lostIds.map((id) => <BrokerButtons key={id} id={id} isForRecovery />);
  return (
    <div className="health-banner">
      <Notice tone={health.isStalled ? "bad" : "warning"} title={health.banner.title} actions={buttons}>
        {health.banner.text}
      </Notice>
    </div>
  );
}
