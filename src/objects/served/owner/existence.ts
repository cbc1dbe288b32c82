/** The option `createdBy`: an object that none of those methods has created runs no other (../SPEC.md, "Existence"). */
import { KvorumError } from "../../../core/errors.ts";
import type { Definition } from "../../classes/definition.ts";
import { rowMethod } from "../../classes/listed.ts";
import { refusal } from "../../state/errors.ts";
import type { Backend } from "../base/backend.ts";
import type { LoadedState } from "../storage/loaded-state.ts";
import type { Run } from "./run.ts";

export const isAbsent = ({ createdBy }: Definition, { isBlank }: LoadedState): boolean =>
  createdBy !== null && isBlank;

/** Those of the messages that an absent object takes. */
export const methodsOfAbsent = ({ createdBy, declared }: Definition): string[] => [
  ...createdBy!,
  ...Array.from(declared?.lists.keys() ?? [], rowMethod),
];

/** Throws `no-object` unless the object exists, or the method creates it. */
export function checkExists(host: Backend, loaded: LoadedState, name: string, method: string): void {
  const { definition, names } = host;
  if (!isAbsent(definition, loaded) || definition.createdBy!.includes(method)) return;
  const creators = definition.createdBy!.map((each) => `${each}()`).join(" or ");
  const problem = `${JSON.stringify(name)} of "${names.keyspace}" does not exist. Only ${creators} creates it.`;
  throw refusal(new KvorumError("no-object", problem));
}

/** Throws if a run that has erased its object would leave something for the next one of its name. */
export function checkStaysErased({ definition, timerDraft, workDraft }: Run): void {
  const setsTimer = [...(timerDraft?.changes.values() ?? [])].some((timer) => timer !== null);
  if (definition.createdBy === null || (!setsTimer && !workDraft?.started.length)) return;
  const problem =
    "A timer or background work after erase() would bring the object back, which only createdBy may do.";
  throw refusal(new KvorumError("bad-request", problem));
}
