/** The layout shared by list pages and their detail pages. */
import { type ReactNode, useEffect, useRef, useState } from "react";
import {
  Button,
  Card,
  type Column,
  Empty,
  Field,
  formatCount,
  href,
  navigate,
  Page,
  usePlace,
} from "../ui/index.ts";
import { Line } from "./values.tsx";
import "./listing.css";

/** How often lists and details are read again while they are in sight. */
export const REFRESH = { everyMs: 5_000 };

export interface Subject {
  /** The page's id. */
  readonly id: string;
  readonly title: string;
  readonly description: string;
  /** The empty state: explains the item, and how to create one. */
  readonly primer: { readonly title: string; readonly sentence: string; readonly snippet: string };
}

interface FrameProps {
  /** Identifies the selected detail; null while the list is shown. */
  readonly selected: string | null;
  readonly children: ReactNode;
}

/** The link that leads to a detail vanishes with its list, so the focus needs a new place. */
export function Frame({ selected, children }: FrameProps): ReactNode {
  const root = useRef<HTMLDivElement>(null);
  const before = useRef(selected);
  useEffect(() => {
    if (before.current === selected) return;
    before.current = selected;
    root.current!.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [selected]);
  return (
    <div key={selected} ref={root} tabIndex={-1} className="listing">
      {children}
    </div>
  );
}

interface ListProps {
  readonly subject: Subject;
  readonly actions?: ReactNode;
  readonly children: ReactNode;
}

export function ListPage({ subject, ...rest }: ListProps): ReactNode {
  return <Page title={subject.title} description={subject.description} {...rest} />;
}

interface DetailProps extends ListProps {
  readonly title: string;
  readonly description?: string;
}

export function DetailPage({ subject, title, ...rest }: DetailProps): ReactNode {
  return (
    <Page title={<bdi>{title}</bdi>} back={{ href: href([subject.id]), label: subject.title }} {...rest} />
  );
}

/** A parameter of the address as state, so that a link shows what the visitor sees. Empty: it is absent. */
export function useParameter(name: string): [string, (value: string) => void] {
  const { path, query } = usePlace();
  const set = (value: string): void =>
    navigate(href(path, { ...Object.fromEntries(query), [name]: value || undefined }), { replace: true });
  return [query.get(name) ?? "", set];
}

export function PrefixField(): ReactNode {
  const [prefix, setPrefix] = useParameter("prefix");
  return <Field label="Name begins with" type="search" value={prefix} onChange={setPrefix} mono />;
}

export function Primer({ subject: { primer } }: { readonly subject: Subject }): ReactNode {
  const [prefix] = useParameter("prefix");
  return (
    <Card>
      {prefix === "" ? (
        <Empty title={primer.title}>
          {primer.sentence}
          <pre>{primer.snippet}</pre>
        </Empty>
      ) : (
        <Empty title="No match">
          No name begins with <code>{prefix}</code>.
        </Empty>
      )}
    </Card>
  );
}

export function counted<Row>(header: string, count: (row: Row) => number): Column<Row> {
  return { header, end: true, cell: (row) => formatCount(count(row)) };
}

/** To the present address with one more parameter. */
export function ParameterLink({ name, value }: { readonly name: string; readonly value: string }): ReactNode {
  const { path, query } = usePlace();
  return (
    <a href={href(path, { ...Object.fromEntries(query), [name]: value })}>
      <Line value={value} />
    </a>
  );
}

interface LookupProps {
  readonly label: string;
  readonly action: string;
  readonly onSubmit: (text: string) => void;
}

export function Lookup({ label, action, onSubmit }: LookupProps): ReactNode {
  const [text, setText] = useState("");
  return (
    <form
      className="row"
      onSubmit={(event) => {
        event.preventDefault();
        onSubmit(text);
      }}
    >
      <Field label={label} placeholder={label} hideLabel value={text} onChange={setText} />
      <Button type="submit" isDisabled={text === ""}>
        {action}
      </Button>
    </form>
  );
}
