/**
 * Keyspaces whose replicas agree on each key by itself (`paxos`), as their users see them. What spans keys (batches, `getMany`,
 * transactions, fences, watches) is missing, so that it does not compile; sent all the same, it is a definite `contradiction`.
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
