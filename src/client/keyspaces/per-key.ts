/**
 * The public types of keyspaces with per-key consensus (`paxos`). Methods that span keys (batches, `getMany`,
 * transactions, fences, watches) are left out, so they do not compile; if sent anyway, they are a definite
 * `contradiction`.
 */
import type { CounterKeyspace } from "./counter.ts";
import type { RegisterKeyspace } from "./register.ts";

interface Unfenced {
  readonly fence?: never;
}

type OfEveryKind =
  | "name"
  | "get"
  | "set"
  | "delete"
  | "exists"
  | "expire"
  | "persist"
  | "expiresIn"
  | "keys"
  | "keyPage"
  | "count";

export type PerKeyRegisterKeyspace<In, Out = In> = Pick<
  RegisterKeyspace<In, Out, Unfenced>,
  OfEveryKind | "getEntry" | "add" | "compareAndSet" | "compareAndDelete" | "update"
>;

export type PerKeyCounterKeyspace<N extends number | bigint = number> = Pick<
  CounterKeyspace<N, Unfenced>,
  OfEveryKind | "increment" | "decrement"
>;
