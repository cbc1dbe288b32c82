/** What the declarations share that bring the code of their keyspace. */
import { COMMAND_IDS } from "../../api/command-ids.ts";
import type { Caller } from "../calls/caller.ts";
import type { Names } from "../keyspaces/names.ts";
import { checkDeclared } from "./declared-options.ts";
import type { KeyspaceOptions, Opened } from "./keyspaces.ts";
import { type ValueOptions, type Values, valuesOf } from "./values.ts";

/** Declares a keyspace that sends more than the basic commands, and so brings the table of all. */
export const openedBy = <Handle>(options: KeyspaceOptions, open: Opened<Handle>["open"]): Opened<Handle> => ({
  kind: "opened",
  options,
  open(caller, names) {
    caller.driver.transport.addCommands?.(COMMAND_IDS);
    return open(caller, names);
  },
});

/** Declares a keyspace whose only options of its own are the schema and the codec. */
export function collectionOf<In, Out>(
  Handle: new (caller: Caller, names: Names, values: Values<In, Out>) => object,
  given: KeyspaceOptions & ValueOptions<In, Out>,
): Opened<object> {
  checkDeclared(given);
  const { schema: _schema, codec: _codec, ...options } = given;
  return openedBy(options, (caller, names) => new Handle(caller, names, valuesOf(given)));
}
