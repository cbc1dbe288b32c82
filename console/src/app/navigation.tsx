/** A column beside the page; on a phone, a strip above it that unfolds. */
import { type ReactNode, useState } from "react";
import { forgetLogin, logOut, useSession } from "../api/index.ts";
import { type PageEntry, PAGES } from "../pages.ts";
import { Button, confirm, href, mayReload, setTheme, useTheme } from "../ui/index.ts";

const GROUPS = [...new Set(PAGES.map(({ group }) => group))];

const ONLY_THIS_TAB = {
  title: "Log out only this tab?",
  body: "The node does not answer, so your logins in other tabs and at other ports stay valid. Log out there too.",
  action: "Log out this tab",
};

async function leave(): Promise<void> {
  if (!(await mayReload())) return;
  const isOut = await logOut().then(
    () => true,
    () => confirm(ONLY_THIS_TAB),
  );
  if (!isOut) return;
  forgetLogin();
  location.reload();
}

export function Navigation({ current }: { readonly current: PageEntry | undefined }): ReactNode {
  const { user, version } = useSession();
  const [open, setOpen] = useState(false);
  const otherTheme = useTheme() === "dark" ? "light" : "dark";
  return (
    <nav className="navigation" aria-label="Pages" data-open={open}>
      <Button variant="quiet" aria-expanded={open} onPress={() => setOpen(!open)}>
        {open ? "Less" : "More"}
      </Button>
      <div className="navigation-groups">
        {GROUPS.map((group) => (
          <Group key={group} name={group}>
            {PAGES.filter((page) => page.group === group).map((page) => (
              <PageLink
                key={page.id}
                page={page}
                isCurrent={page === current}
                onClick={() => setOpen(false)}
              />
            ))}
          </Group>
        ))}
        <Group name="Learn">
          <a href="playground">Playground</a>
          <a href="v1/docs">HTTP API</a>
        </Group>
        <Group name={`Kvorum ${version}`}>
          <button onClick={() => setTheme(otherTheme)}>Use {otherTheme} theme</button>
          {user !== null && <button onClick={() => void leave()}>Log out {user}</button>}
        </Group>
      </div>
    </nav>
  );
}

function Group({ name, children }: { readonly name: string; readonly children: ReactNode }): ReactNode {
  return (
    <div className="navigation-group">
      <p>{name}</p>
      {children}
    </div>
  );
}

interface PageLinkProps {
  readonly page: PageEntry;
  readonly isCurrent: boolean;
  readonly onClick: () => void;
}

const reveal = (link: HTMLElement | null): void => {
  link?.closest(".navigation-groups")!.scrollTo({ left: link.offsetLeft - innerWidth / 3 });
};

function PageLink({ page, isCurrent, onClick }: PageLinkProps): ReactNode {
  if (page.useOffered?.() === false) return null;
  return (
    <a
      href={href([page.id])}
      aria-current={isCurrent && "page"}
      ref={isCurrent ? reveal : null}
      onClick={onClick}
    >
      {page.title}
    </a>
  );
}
