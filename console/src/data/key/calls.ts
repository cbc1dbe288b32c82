/** API types and helpers shared by the views of one key. */
import type { Input, Need, Output } from "../../api/index.ts";
import type { Send } from "../../ui/index.ts";
import { type Bytes, inUrl } from "../text/bytes.ts";

export type Contents = Output<"GET /v1/keyspaces/{keyspace}/keys/{key}/contents">;
export type KeyType = Contents["type"];
export type Element = Contents["elements"][number];
export type Shown = Element["name"];

type Edit = Input<"POST /v1/keyspaces/{keyspace}/keys/{key}/edit">["body"];
export type Change = Edit["change"];

export interface Target {
  readonly keyspace: string;
  readonly key: Bytes;
}

export const addressOf = ({ keyspace, key }: Target) =>
  ({ params: { keyspace, key: inUrl(key) }, query: { keyEncoding: "base64url" } }) as const;

interface Seen {
  readonly value?: Shown | undefined;
  readonly siblings?: Contents["siblings"];
}

/** Whether the two differ, so that an edit based on one would conflict with the other. */
export const differs = (a: Seen, b: Seen): boolean =>
  a.value?.digest !== b.value?.digest || inUrl(a.siblings?.token ?? "") !== inUrl(b.siblings?.token ?? "");

export const writing = ({ keyspace }: Pick<Target, "keyspace">): Need => ({ role: "write", keyspace });

export const edit = (send: Send, target: Target, change: Change, create?: Edit["create"]): Promise<unknown> =>
  send("POST /v1/keyspaces/{keyspace}/keys/{key}/edit", {
    ...addressOf(target),
    body: { change, ...(create && { create }) },
  });
