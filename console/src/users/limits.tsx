/** A user's limits, and what it uses of them. */
import type { ReactNode } from "react";
import type { UserLimits } from "../../../src/api/users.ts";
import { useSession } from "../api/index.ts";
import { FormButton } from "../listing/index.ts";
import { Card, type Column, Field, Table } from "../ui/index.ts";
import { present, type User } from "./actions.tsx";

interface Limit {
  readonly field: keyof UserLimits;
  readonly label: string;
  used(usage: NonNullable<User["usage"]>): string;
}

const figure = (value: number): string => value.toLocaleString("en-US");

const LIMITS: readonly Limit[] = [
  {
    field: "connections",
    label: "Connections",
    used: ({ connections, waiting, refused }) =>
      `${figure(connections)} open, ${figure(waiting)} waiting, ${figure(refused)} refused`,
  },
  {
    field: "requestsPerSecond",
    label: "Requests per second",
    used: ({ requests, delayed }) => `${figure(requests)} in all, ${figure(delayed)} delayed`,
  },
  { field: "bytesPerSecond", label: "Bytes per second", used: ({ bytes }) => `${figure(bytes)} in all` },
];

export const limitsText = ({ limits }: User): string =>
  LIMITS.flatMap(({ field, label }) =>
    limits?.[field] === undefined ? [] : `${label}: ${figure(limits[field])}`,
  ).join("; ") || "none";

export function Limits({ limits, usage }: User): ReactNode {
  const { node } = useSession();
  if (limits === undefined || usage === undefined) return null;
  const columns: readonly Column<Limit>[] = [
    { header: "Limit", cell: ({ label }) => label },
    {
      header: "At each node",
      cell: ({ field }) => (limits[field] === undefined ? "none" : figure(limits[field])),
    },
    { header: `Used at ${node}`, cell: (limit) => limit.used(usage) },
  ];
  return (
    <Card title="Limits">
      <Table label="Limits" columns={columns} rows={LIMITS} rowKey={({ field }) => field} empty={null} />
    </Card>
  );
}

const checkLimit = (text: string): string | null =>
  /^([1-9]\d*)?$/.test(text) ? null : "Write a whole number above zero, or nothing.";

const textsOf = ({ limits }: User): Record<string, string> =>
  Object.fromEntries(LIMITS.map(({ field }) => [field, String(limits?.[field] ?? "")]));

export function ChangeLimits(user: User): ReactNode {
  const { name } = user;
  return (
    <FormButton
      label="Change limits"
      need={{ role: "admin" }}
      initial={textsOf(user)}
      reread={async () => textsOf(await present(name))}
      submit={(texts, send) => {
        const given = Object.entries(texts).filter(([, text]) => text !== "");
        const wanted = Object.fromEntries(given.map(([field, text]) => [field, Number(text)]));
        return send("POST /v1/admin", { body: { type: "user-put", name, limits: wanted } });
      }}
      done="The limits are changed."
    >
      {(bind) => (
        <>
          <p>Limits hold at each node, and requests over the rate wait. An empty field has no limit.</p>
          {LIMITS.map(({ field, label }) => (
            <Field key={field} label={label} validate={checkLimit} {...bind(field)} />
          ))}
        </>
      )}
    </FormButton>
  );
}
