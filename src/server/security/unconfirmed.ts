/** Refusals that are only right if a keyspace does not exist, which a node's own catalog cannot tell. */
import { Failure } from "../../core/reply.ts";
import type { KvorumNode } from "../../node/api.ts";
import { BEHIND } from "../../node/requests/catalog-reader.ts";

export class Unconfirmed extends Failure {
  readonly #keyspace: string;

  constructor({ message, code }: Failure, keyspace: string) {
    super(message, code);
    this.#keyspace = keyspace;
  }

  /** Calls back with this refusal if it stands, and otherwise with one after which clients try again. */
  confirm(node: KvorumNode, done: (refusal: Failure) => void): void {
    node.catalog.catchUp((behind) =>
      done(behind ?? (node.keyspaces().some(({ name }) => name === this.#keyspace) ? BEHIND : this)),
    );
  }
}
