/** Tells from a script's source which random draws it may make from its declared keys. */
import { binaryString } from "../../core/bytes.ts";
import type { GroupId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Reply } from "../../core/reply.ts";
import type { Clock } from "../../core/world.ts";
import { keyArg } from "../../data/engine/arguments/arguments.ts";
import { keepingLast } from "../../data/engine/arguments/last-result.ts";
import type { CommandCall } from "../../data/engine/contract.ts";
import { idOf } from "../../data/engine/records/record-ids.ts";
import { commandNamed } from "../../data/shard/command-table.ts";
import { internalCall } from "../../data/shard/internal-call.ts";

const DRAW_NAME = /["'](spop|srandmember|hrandfield)["']/gi;
const MAX_KNOWN_SCRIPTS = 20_000;
/** A function's library can be replaced. */
const FUNCTION_KNOWN_MS = 10_000;

type Read = (group: GroupId, call: CommandCall, done: (reply: Reply) => void) => void;

const namesIn = keepingLast((source): readonly string[] => [
  ...new Set(Array.from(binaryString(source).matchAll(DRAW_NAME), ([, name]) => name!.toLowerCase())),
]);

export class ScriptDraws {
  readonly #clock: Clock;
  readonly #read: Read;
  readonly #known = new Map<string, { readonly names: readonly string[]; readonly until: Millis }>();

  constructor(clock: Clock, read: Read) {
    this.#clock = clock;
    this.#read = read;
  }

  /** Takes a call of `.script`. Calls back at once unless the source has to be fetched. */
  find(group: GroupId, call: CommandCall, done: (draws: readonly CommandCall[]) => void): void {
    const library = call.args[2]!;
    const spec = commandNamed(keyArg(call.args, 3));
    const args = call.args.slice(4);
    const found = (names: readonly string[]): void =>
      done(
        names.length === 0
          ? []
          : names.flatMap((name) => spec.keys(args).map((at) => internalCall(name, args[at]!))),
      );
    if (spec.script === undefined) return done([]);
    if (spec.script === "script") return found(namesIn(args[0]!));
    const code = library.length > 0 ? library : args[0]!;
    const isFunctionName = spec.script === "function" && library.length === 0;
    const id = idOf(code);
    const known = this.#known.get(id);
    if (known !== undefined && known.until > this.#clock.now()) return found(known.names);
    // Code that is missing is left to the script's own refusal.
    const fetch = (name: string, arg: Uint8Array, next: (bytes: Uint8Array) => void): void =>
      this.#read(group, internalCall(name, arg), (reply) =>
        reply instanceof Uint8Array ? next(reply) : done([]),
      );
    const learn = (sha: Uint8Array): void =>
      fetch(".script-source", sha, (source) => {
        const names = namesIn(source);
        if (this.#known.size >= MAX_KNOWN_SCRIPTS) this.#known.clear();
        this.#known.set(id, {
          names,
          until: isFunctionName ? this.#clock.now() + FUNCTION_KNOWN_MS : Infinity,
        });
        found(names);
      });
    return isFunctionName ? fetch(".function-find", code, learn) : learn(code);
  }
}
