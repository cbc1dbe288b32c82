/** The frame around all pages. */
import { Component, type ReactNode, useEffect, useLayoutEffect, useRef } from "react";
import { queryClient, SessionContext, useSession, useSessionQuery } from "../api/index.ts";
import { PAGES } from "../pages.ts";
import { Button, dismissError, ErrorNotice, Loaded, Overlays, Page, usePlace } from "../ui/index.ts";
import { Login } from "./login.tsx";
import { Navigation } from "./navigation.tsx";
import { TopBar, Unreachable } from "./top-bar.tsx";

export function App(): ReactNode {
  const query = useSessionQuery();
  const { data: session, isError } = query;
  useLayoutEffect(() => {
    document.documentElement.dataset["cluster"] = session?.color;
  }, [session?.color]);
  // When the node is back, everything on the page is out of date.
  useEffect(() => (isError ? () => void queryClient.invalidateQueries() : undefined), [isError]);
  if (session === undefined)
    return (
      <main className="login">
        <Loaded query={query}>{() => null}</Loaded>
      </main>
    );
  return (
    <SessionContext value={session}>
      <header className="app-header">
        <div className="skip">
          <Button onPress={() => document.querySelector("main")!.focus()}>Skip to the content</Button>
        </div>
        <TopBar />
        {isError && <Unreachable sinceMs={query.dataUpdatedAt} />}
      </header>
      {session.needsLogin ? <Login /> : <Pages />}
      <Overlays />
    </SessionContext>
  );
}

function Pages(): ReactNode {
  const { name } = useSession();
  const { path, query } = usePlace();
  const page =
    path.length === 0 ? PAGES[0] : PAGES.find(({ id, formerId }) => id === path[0] || formerId === path[0]);
  const main = useRef<HTMLElement>(null);
  const place = `${path.join("/")}?${query}`;
  const before = useRef({ page, place });
  useEffect(() => {
    document.title = `${page?.title ?? "No such page"} · ${name} · Kvorum`;
  }, [page, name]);
  // As after loading a page, start at its top; but leave the focus where the page still has it.
  useEffect(() => {
    const moved = before.current.place !== place;
    const focused = document.activeElement?.closest("main, [role=dialog]");
    if (before.current.page !== page || (moved && !focused)) scrollTo(0, 0);
    if (moved) dismissError();
    if (moved && !focused) main.current!.focus({ preventScroll: true });
    before.current = { page, place };
  }, [page, place]);
  return (
    <div className="app-body">
      <Navigation current={page} />
      <main ref={main} tabIndex={-1}>
        <Boundary key={page?.id} place={place}>
          {page ? (
            <page.component />
          ) : (
            <Page title="No such page" description="Choose one from the navigation." />
          )}
        </Boundary>
      </main>
    </div>
  );
}

interface Failed {
  readonly place: string;
  readonly error: Error | null;
}

/** A page that throws leaves all other places usable. */
class Boundary extends Component<{ readonly place: string; readonly children: ReactNode }, Failed> {
  override state: Failed = { place: this.props.place, error: null };

  static getDerivedStateFromProps({ place }: Pick<Failed, "place">, state: Failed): Failed {
    return place === state.place ? state : { place, error: null };
  }

  static getDerivedStateFromError(error: Error): { error: Error } {
    return { error };
  }

  override render(): ReactNode {
    const { error } = this.state;
    if (error === null) return this.props.children;
    return (
      <Page title="This page has failed">
        <ErrorNotice error={error} retry={() => this.setState({ error: null })} />
      </Page>
    );
  }
}
