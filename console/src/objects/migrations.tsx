/** Says whether the migrations of a served class can go. That takes all of its objects, so it waits to be asked. */
import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { migrationsText } from "../../../src/api/objects/migrations.ts";
import { call } from "../api/index.ts";
import { Button, Card, Loaded } from "../ui/index.ts";

async function verdictOn(keyspace: string, signal: AbortSignal): Promise<string | null> {
  const all = [];
  for (let cursor: string | undefined; ;) {
    const input = { params: { keyspace }, query: { cursor, limit: "1000" } };
    const page = await call("GET /v1/keyspaces/{keyspace}/objects", input, signal);
    for (const { way, version, migrated } of page.objects)
      if (way === "served") all.push({ version, migrated });
    if (page.cursor === null) return migrationsText(all);
    cursor = page.cursor;
  }
}

export function Migrations({ keyspace }: { readonly keyspace: string }): ReactNode {
  const query = useQuery({
    queryKey: ["migrations", keyspace],
    queryFn: ({ signal }) => verdictOn(keyspace, signal),
    enabled: false,
    gcTime: 0,
  });
  const button = (
    <Button isPending={query.isFetching} onPress={() => void query.refetch()}>
      Check all objects
    </Button>
  );
  return (
    <Card
      title="Migrations"
      description={`Whether any object in ${keyspace} still needs migrations.`}
      actions={button}
    >
      {query.isFetched && (
        <Loaded query={query}>
          {(text) => <p role="status">{text ?? "No object has been migrated yet."}</p>}
        </Loaded>
      )}
    </Card>
  );
}
