/**
 * Judges what clients see of one key's list of unique words: I1 to I5 of SPEC.md. A list lives from its first word,
 * which names it, until it is deleted.
 */
import { invariant } from "../../core/assert.ts";
import type { Seen } from "./host.testkit.ts";
import type { Outcome } from "./messages.ts";

export class KeyJudge {
  readonly #mayBeDeleted: ReadonlySet<string | undefined>;
  readonly #before = new Map<string, string | undefined>();
  readonly #after = new Map<string, string>();
  readonly #refused = new Set<string>();
  /** The greatest length that was seen of each list that is not known to be gone. */
  readonly #living = new Map<string, number>();
  /** With the number of the last command that had begun when it became known. */
  readonly #gone = new Map<string | undefined, number>();
  #version = 0;
  #begun = 0;

  /** `mayBeDeleted`: the lists that some proposer has tried to delete. */
  constructor(mayBeDeleted: ReadonlySet<string | undefined>) {
    this.#mayBeDeleted = mayBeDeleted;
  }

  /** A command begins; what this returns is told how it ends. */
  begin(command: string): (outcome: Outcome<Seen>) => void {
    const number = ++this.#begun;
    const known = [...this.#living];
    const lastVersion = this.#version;
    return (outcome) => {
      if (!outcome.ok) {
        if (outcome.error === "no-quorum") this.#refused.add(command);
        invariant(
          !this.#refused.has(command) || !this.#before.has(command),
          `I4: ${command} was refused, and done`,
        );
        return;
      }
      const { words, version } = outcome.result;
      const [list] = words;
      this.#link(command === "del" && list !== undefined ? [...words, `del ${number}`] : words);
      invariant((this.#gone.get(list) ?? Infinity) >= number, `I3: the deleted list ${list} is back`);
      for (const [other, length] of known) {
        const isKept = other === list ? words.length >= length : this.#mayBeDeleted.has(other);
        invariant(isKept, `I2: words of the list ${other} are lost`);
        if (other !== list) this.#end(other);
      }
      if (list !== undefined && !this.#gone.has(list))
        this.#living.set(list, Math.max(words.length, this.#living.get(list) ?? 0));
      if (command === "get") return;
      if (command === "del" && list !== undefined) this.#end(list);
      invariant(version > lastVersion, `I5: version ${version} follows ${lastVersion}`);
      this.#version = Math.max(this.#version, version);
    };
  }

  #link(words: readonly string[]): void {
    words.forEach((word, at) => {
      const before = words[at - 1];
      invariant(!this.#refused.has(word), `I4: ${word} was refused, and done`);
      invariant(!this.#before.has(word) || this.#before.get(word) === before, `I4: ${word} was done twice`);
      this.#before.set(word, before);
      if (before === undefined) return;
      invariant((this.#after.get(before) ?? word) === word, `I1: the history forks after ${before}`);
      this.#after.set(before, word);
    });
  }

  #end(list: string): void {
    this.#living.delete(list);
    if (!this.#gone.has(list)) this.#gone.set(list, this.#begun);
  }
}
