/** Decides which visitor a call or an announcement belongs to. */
import type { LiveStatus } from "../../client/watch/status.ts";
import type { Welcome } from "../protocol/messages.ts";
import { definite, type PageError } from "./errors.ts";
import type { PageOptions } from "./options.ts";

/** What was known of the login when something was made. */
export interface Owner {
  id?: string | undefined;
  /** Empty if the page had none. Undefined if it has not arrived, or only after the login had changed. */
  token?: string;
  /** The number of changes of the login until then. -1 once only the id counts. */
  epoch?: number;
}

export interface Logins {
  /** For the gateway. Empty if the page has none. `known` stands in for the option `token`. */
  token(known?: Promise<string>): Promise<string>;
  /**
   * The owner of what is made now. Unless the page is offline, that is whom its connection logs in: one that
   * begins now has the credentials of this moment. A later attempt may have others.
   */
  owner(status: LiveStatus): Owner;
  /** Whether `owner` is the visitor of the last `welcome`. If so, it stands for that id from now on. */
  claim(owner: Owner): boolean;
  /** The token of the last `welcome`, if nothing else has decided who the visitor is. */
  proof(): string | null | undefined;
  /** Changes whenever the login may have. */
  current(): string;
  onWelcome(welcome: Welcome): void;
  /** `mayChange`: another visitor may be logged in from now on. */
  onLost(mayChange: boolean): void;
}

/** For a call or an announcement that `claim` refuses. */
export const loginChanged = (): PageError =>
  definite(
    "aborted",
    "The login may have changed. To say whose calls these are, set connectPage's option visitor.",
  );

export function loginsOf(options: PageOptions): Logins {
  /** The visitor of the last `welcome`, until the login may have changed. */
  let visitor: string | undefined;
  let proof: string | null | undefined = null;
  /** The owner of the current connection, or attempt to connect. */
  let attempt: Owner | undefined;
  /** The token of that attempt, if it was asked for before the connection needed it. */
  let earlyToken: Promise<string> | undefined;
  let epoch = 0;

  const ask = async (owner: Owner, known?: Promise<string>): Promise<string> => {
    owner.epoch = epoch;
    const given = known ?? (typeof options.token === "function" ? options.token() : options.token);
    const token = (typeof given === "object" ? await given : given) ?? "";
    if (owner.epoch === epoch) owner.token = token;
    return token;
  };

  return {
    token(known) {
      const asked = earlyToken ?? ask(attempt ? {} : (attempt = {}), known);
      earlyToken = undefined;
      return asked;
    },
    owner(status) {
      const isOffline = status === "offline";
      const id = options.visitor?.() ?? (isOffline && visitor);
      if (id) return { id };
      if (attempt && !isOffline) return attempt;
      const owner = { id: visitor };
      const asked = ask(owner);
      // The connection reports a token that cannot be had.
      asked.catch(() => undefined);
      if (isOffline) return owner;
      earlyToken = asked;
      return (attempt = owner);
    },
    claim(owner) {
      // A page cannot read its cookie, so only a token shows that a later attempt has the same login.
      const isCurrent =
        owner.id === visitor || (owner.token === proof && (owner.epoch === epoch || (!owner.id && !!proof)));
      if (isCurrent) [owner.id, owner.epoch] = [visitor, -1];
      return isCurrent;
    },
    proof: () => proof,
    current: () => `${epoch} ${visitor}`,
    onWelcome(welcome) {
      visitor = welcome.visitor;
      // What was made before belongs to this visitor only if no other was known. What is made from now on does.
      attempt!.id ??= visitor;
      proof = welcome.byToken ? attempt!.token : null;
      attempt = { id: visitor };
    },
    onLost(mayChange) {
      attempt = earlyToken = undefined;
      if (!mayChange) return;
      visitor = undefined;
      epoch++;
    },
  };
}
