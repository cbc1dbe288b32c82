/** The Settings page: options that hold for the whole cluster. */
import type { ReactNode } from "react";
import { call, type Need, type Output, useApi } from "../api/index.ts";
import { FormButton, REFRESH } from "../listing/index.ts";
import { ActionButton, Badge, type Column, Field, Loaded, Page, type Send, Table } from "../ui/index.ts";

type Setting = Output<"GET /v1/settings">[number];

const ADMIN: Need = { role: "admin" };

function Actions({ name, cluster, text, description }: Setting): ReactNode {
  const change = (value: string | null, send: Send): Promise<unknown> =>
    send("POST /v1/admin", { body: { type: "setting-change", name, value } });
  return (
    <div className="row">
      <FormButton
        label="Change"
        title={name}
        need={ADMIN}
        initial={{ value: text }}
        done="It is set for all nodes."
        reread={async () => ({
          value: (await call("GET /v1/settings")).find((each) => each.name === name)!.text,
        })}
        submit={({ value }, send) => change(value, send)}
      >
        {(bind) => (
          <Field label="New value" description={description.replaceAll("`", "")} mono {...bind("value")} />
        )}
      </FormButton>
      {cluster !== null && (
        <ActionButton
          need={ADMIN}
          done="Each node follows its own option."
          run={(send) => change(null, send)}
        >
          Reset
        </ActionButton>
      )}
    </div>
  );
}

const COLUMNS: readonly Column<Setting>[] = [
  { header: "Setting", cell: ({ name }) => <code>{name}</code> },
  { header: "Value", cell: ({ text }) => text || "none" },
  {
    header: "From",
    cell: ({ cluster }) => (cluster === null ? "this node's option" : <Badge tone="info">the cluster</Badge>),
  },
  { header: "Actions", cell: (setting) => <Actions {...setting} /> },
];

export function SettingsPage(): ReactNode {
  const query = useApi("GET /v1/settings", {}, REFRESH);
  return (
    <Page title="Settings" description="A value that is set here overrides the option of every node.">
      <Loaded query={query}>
        {(settings) => (
          <Table label="Settings" columns={COLUMNS} rows={settings} rowKey={({ name }) => name} />
        )}
      </Loaded>
    </Page>
  );
}
