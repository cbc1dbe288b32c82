/** The copy that the components of a page share for one object, so that they all show the same state. */
import { type KvorumError, mayPass } from "../../core/errors.ts";
import type { Copy } from "../replicated/copy.ts";
import type { ReplicatedKeyspace } from "../replicated/keyspace.ts";

export interface Opened<T extends object> {
  readonly copy: Copy<T> | undefined;
  /** Why the last attempt to open failed. */
  readonly error: Error | null;
}

export const NOT_OPENED: Opened<never> = { copy: undefined, error: null };

/** Strict mode and navigation unmount a component and mount it again at once. */
const LINGER_MS = 1000;
const RETRY_MS = 1000;

/** By its fields: a page may take the hooks and the client from different packages. */
export const isTransient = ({
  definite,
  code,
}: Error & Partial<Pick<KvorumError, "definite" | "code">>): boolean =>
  definite === false || (definite === true && mayPass(code!));

const OPENINGS = new WeakMap<object, Map<string, unknown>>();

/** Creates nothing, since React may discard a render. */
export const openedOf = <T extends object>(keyspace: ReplicatedKeyspace<T>, name: string): Opened<T> =>
  (OPENINGS.get(keyspace)?.get(name) as Opening<T> | undefined)?.opened ?? (NOT_OPENED as Opened<T>);

/** Keeps the object open until the returned function is called. `listener` hears when `openedOf` changes. */
export function hold<T extends object>(
  keyspace: ReplicatedKeyspace<T>,
  name: string,
  listener: () => void,
): () => void {
  const all = OPENINGS.get(keyspace) ?? new Map<string, unknown>();
  OPENINGS.set(keyspace, all);
  const opening =
    (all.get(name) as Opening<T> | undefined) ??
    new Opening(
      () => keyspace.open(name),
      () => all.delete(name),
    );
  all.set(name, opening);
  return opening.hold(listener);
}

class Opening<T extends object> {
  opened = NOT_OPENED as Opened<T>;
  readonly #listeners = new Set<() => void>();
  readonly #open: () => Promise<Copy<T>>;
  readonly #forget: () => void;
  #linger: ReturnType<typeof setTimeout> | undefined;
  #retry: ReturnType<typeof setTimeout> | undefined;
  #isClosed = false;

  constructor(open: () => Promise<Copy<T>>, forget: () => void) {
    this.#open = open;
    this.#forget = forget;
    void this.#try();
  }

  hold(listener: () => void): () => void {
    clearTimeout(this.#linger);
    this.#listeners.add(listener);
    return () => {
      this.#listeners.delete(listener);
      if (this.#listeners.size === 0) this.#linger = setTimeout(() => this.#close(), LINGER_MS);
    };
  }

  async #try(): Promise<void> {
    try {
      this.opened = { copy: await this.#open(), error: null };
    } catch (error) {
      this.opened = { copy: undefined, error: error as Error };
      if (isTransient(error as Error) && !this.#isClosed)
        this.#retry = setTimeout(() => void this.#try(), RETRY_MS);
    }
    if (this.#isClosed) await this.opened.copy?.close();
    for (const listener of this.#listeners) listener();
  }

  #close(): void {
    this.#isClosed = true;
    clearTimeout(this.#retry);
    this.#forget();
    void this.opened.copy?.close();
  }
}
