/**
 * The subset of etcd's v3 API in use, as its JSON gateway encodes it: bytes in base64, 64-bit integers as
 * strings, defaults omitted.
 */

export interface KeyValue {
  readonly key: string;
  readonly value?: string;
  readonly mod_revision: string;
}

export interface Range {
  readonly key: string;
  readonly range_end?: string;
  readonly limit?: number;
  readonly revision?: number;
  readonly keys_only?: true;
  readonly count_only?: true;
}

export interface RangeResponse {
  readonly kvs?: readonly KeyValue[];
  readonly more?: boolean;
  readonly count?: string;
}

export interface Compare {
  readonly key: string;
  readonly target: "MOD";
  readonly result: "EQUAL" | "LESS";
  readonly mod_revision: number;
}

export type Op =
  | { readonly request_range: Range }
  | { readonly request_put: { readonly key: string; readonly value: string } }
  | { readonly request_delete_range: Range };

export interface Txn {
  readonly compare?: readonly Compare[];
  readonly success: readonly Op[];
  readonly failure?: readonly Op[];
}

export interface TxnResponse {
  readonly header?: { readonly cluster_id: string; readonly revision: string };
  readonly succeeded?: boolean;
  readonly responses?: readonly { readonly response_range?: RangeResponse }[];
}

export interface WatchResponse {
  readonly canceled?: boolean;
  readonly cancel_reason?: string;
  readonly compact_revision?: string;
  readonly events?: readonly { readonly kv: KeyValue }[];
}

/** etcd's default for `--max-txn-ops`. */
export const MAX_OPS = 128;

/** Keys are binary strings. */
export const only = (key: string): Range => ({ key: btoa(key) });

/** `folder` ends in a slash, and "0" is the character after it. */
export const within = (folder: string, from = ""): Range => ({
  key: btoa(folder + from),
  range_end: btoa(`${folder.slice(0, -1)}0`),
});

export const get = (range: Range): Op => ({ request_range: range });

export const remove = (range: Range): Op => ({ request_delete_range: range });

export const put = (key: string, value: Uint8Array = new Uint8Array(0)): Op => ({
  request_put: { key: btoa(key), value: Buffer.from(value).toString("base64") },
});

/** Revision 0: the key is absent. */
export const writtenAt = (key: string, revision: number): Compare => ({
  key: btoa(key),
  target: "MOD",
  result: "EQUAL",
  mod_revision: revision,
});

export const notWrittenAfter = (key: string, revision: number): Compare => ({
  ...writtenAt(key, revision + 1),
  result: "LESS",
});

export const valueOf = ({ value = "" }: KeyValue): Uint8Array => new Uint8Array(Buffer.from(value, "base64"));
