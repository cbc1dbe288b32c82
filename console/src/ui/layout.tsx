/** Layout components for pages. */
import type { ReactNode } from "react";
import { alike } from "../../../src/node/report/phrases.ts";

interface SectionProps {
  readonly title?: ReactNode;
  readonly description?: ReactNode;
  readonly actions?: ReactNode;
  readonly children?: ReactNode;
}

function Heading({
  as: Tag,
  title,
  description,
  actions,
}: SectionProps & { readonly as: "h1" | "h2" }): ReactNode {
  return (
    <div className="heading">
      <div>
        <Tag>{title}</Tag>
        {description && <p className="muted">{description}</p>}
      </div>
      {actions && <div className="row">{actions}</div>}
    </div>
  );
}

interface PageProps extends SectionProps {
  readonly title: ReactNode;
  /** The list that a detail belongs to. */
  readonly back?: { readonly href: string; readonly label: string };
}

export function Page({ back, children, ...heading }: PageProps): ReactNode {
  return (
    <div className="stack">
      {back && (
        <a className="back" href={back.href}>
          <span aria-hidden>← </span>
          {back.label}
        </a>
      )}
      <Heading as="h1" {...heading} />
      {children}
    </div>
  );
}

export function Card({ children, ...heading }: SectionProps): ReactNode {
  return (
    <section className="card stack">
      {heading.title !== undefined && <Heading as="h2" {...heading} />}
      {children}
    </section>
  );
}

/** Named values side by side. Those that are null or undefined are left out. */
export function Facts({ items }: { readonly items: Readonly<Record<string, ReactNode>> }): ReactNode {
  const known = Object.entries(items).filter(([, value]) => value !== null && value !== undefined);
  return (
    <dl className="facts">
      {known.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

export interface Column<Row> {
  readonly header: string;
  readonly cell: (row: Row) => ReactNode;
  /** Aligned right: numbers and buttons. */
  readonly end?: boolean;
}

interface TableProps<Row> {
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  readonly rowKey: (row: Row, index: number) => string | number;
  /** Shown instead of a table without rows. */
  readonly empty?: ReactNode;
  /** Rows with the same heading are shown together below it. */
  readonly groupOf?: ((row: Row) => string) | undefined;
}

/** On a phone each row becomes a block of labelled values, headed by its first cell. */
export function Table<Row>({ label, columns, rows, rowKey, empty, groupOf }: TableProps<Row>): ReactNode {
  if (rows.length === 0 && empty !== undefined) return empty;
  const groups = groupOf === undefined ? [rows] : alike(rows, groupOf);
  return (
    <div className="table">
      <table aria-label={label}>
        <thead>
          <tr>
            {columns.map(({ header, end }) => (
              <th key={header} scope="col" className={end ? "end" : undefined}>
                {header}
              </th>
            ))}
          </tr>
        </thead>
        {groups.map((group, at) => (
          <tbody key={at}>
            {groupOf && (
              <tr className="table-group">
                <th scope="rowgroup" colSpan={columns.length}>
                  {groupOf(group[0]!)}
                </th>
              </tr>
            )}
            {group.map((row, index) => (
              <tr key={rowKey(row, index)}>
                {columns.map(({ header, cell, end }) => (
                  <td key={header} data-label={header} className={end ? "end" : undefined}>
                    {cell(row)}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        ))}
      </table>
    </div>
  );
}
