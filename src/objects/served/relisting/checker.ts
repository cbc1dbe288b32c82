/** Decides when a class's lists are checked, and records whether they are complete (../lists/SPEC.md, LS8 to LS10). */
import {
  type Checked,
  CHECKED_FIELD,
  incompleteLists,
  isCurrent,
  keyspacesOf,
  type Listing,
  LISTING_FIELD,
  LISTS_ENTRY,
  type ReadKey,
  storedListing,
  TOKEN_FIELD,
  tokensOf,
} from "../../../api/objects/lists.ts";
import { type Answer, bytesOfText, textOf } from "../../../api/objects/messages.ts";
import { LISTS_KEY, METHODS_KEY, SERVERS_KEY } from "../../../api/objects/served.ts";
import type { Call } from "../../../api/types/call.ts";
import * as directoryCalls from "../../../api/types/directory/calls.ts";
import * as hashCalls from "../../../api/types/hash/calls.ts";
import type { Caller } from "../../../client/calls/caller.ts";
import { Names } from "../../../client/schema/names.ts";
import { requireVersion } from "../../../client/opening.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import { type Backoff, delayAfter } from "../../../core/algorithms/backoff.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { SINCE } from "../../../core/versions.ts";
import { ANY_ROW, rowMethod } from "../../classes/listed.ts";
import { read, write } from "../../classes/releases/published.ts";
import { errorOf, recordOf } from "../../state/errors.ts";
import { RequestSender } from "../caller/requests.ts";
import type { List } from "../lists/rows.ts";
import { outcomeOf } from "../network/answers.ts";
import { DEFAULT_CALL_TIMEOUT_MS } from "../options.ts";
import type { Deploys, Server } from "../owner/deploys.ts";
import type { StoreBackend } from "../owner/store.ts";
import { uniqueId } from "../unique-id.ts";
import { ListCheck } from "./check.ts";

const TICKS_PER_POLL = 4;
const RELIST_POLL_MS = 250;
const RETRIES: Backoff = { base: 2000, cap: 600_000 };
/** A check that is only a precaution takes a fifth of the time. */
const REST = { needed: 0, precaution: 4 };

/** The table itself would add to the size of the client. */
const CHECKED_SINCE: typeof SINCE.checkedLists = 13;

const MIXED =
  "The check waits until all servers have one version, one text of the listing, and its tables, as after a deploy. Compile them alike.";

type Host = StoreBackend & { readonly deploys: Deploys; readonly serving: { readonly status: string } };

const readerOf =
  (caller: Caller): ReadKey =>
  (keyspace, key, call) =>
    read({ caller, names: new Names(keyspace) }, call, key);

const mayRunCalls = ({ status, keys }: { status: string; keys: number }): boolean =>
  status === "up" || keys > 0;

const entriesIn = (value: Uint8Array): string[] => JSON.parse(textOf(value)) as string[];

const listingOf = ({ entries }: Pick<Server, "entries">): string | undefined =>
  entries.find((entry) => entry.startsWith(LISTS_ENTRY))?.slice(LISTS_ENTRY.length);

export class ListChecker {
  readonly #host: Host;
  readonly #listing: Listing;
  readonly #read: ReadKey;
  readonly #onError: (error: unknown) => void;
  #requests: RequestSender | null = null;
  #ticks = 0;
  #isPolling = false;
  /** The active ones, and the leases for which their entries were read. */
  #servers: { readonly leases: string; readonly all: readonly Server[] } = { leases: "", all: [] };
  /** The check under way. */
  #running: { readonly isPrecaution: boolean; isStopped: boolean } | null = null;
  /** Whether it has checked the lists since it took up that task, and since the last server left. */
  #hasChecked = false;
  #retry = { failures: 0, at: 0 };

  constructor(host: Host, onError: (error: unknown) => void) {
    const { names, definition, caller } = host;
    const lists = definition.lists.map(({ keyspace, table }) => ({ keyspace, table }));
    this.#host = host;
    this.#listing = { keyspace: names.keyspace, digest: definition.listingDigest, lists };
    this.#read = readerOf(caller);
    this.#onError = (error) => (isTransient(error) ? undefined : onError(error));
  }

  /** Before the server writes anything. Older nodes would leave lists wrong after a restore (LS8). */
  refuseOldNodes(): Promise<void> {
    return requireVersion(
      this.#host.caller.driver,
      CHECKED_SINCE,
      `The option listed of "${this.#listing.keyspace}" needs Kvorum 2.0.0 or later on all nodes. Finish that upgrade first.`,
    );
  }

  /** Before the server takes a call. It starts in a full keyspace too, but not without the rights to keep its lists. */
  async start(): Promise<void> {
    try {
      await this.#declare();
      await this.#doubtOtherBuilds();
      await this.#tokens();
    } catch (error) {
      if (isTransient(error)) throw error;
      if (!(error instanceof KvorumError && error.code === "forbidden")) return this.#onError(error);
      const keyspaces = keyspacesOf(this.#listing).join(" and ");
      throw new KvorumError("forbidden", `A server of listed objects needs the role write in ${keyspaces}.`);
    }
  }

  /** Marks the lists as incomplete, unless this listing has made them. */
  async #declare(): Promise<void> {
    const { keyspace, digest } = this.#listing;
    const { listing } = await storedListing(this.#read, keyspace);
    if (listing?.digest === digest && listing.keyspace === keyspace) return;
    await this.#write(keyspace, hashCalls.remove([TOKEN_FIELD]));
    await this.#write(keyspace, hashCalls.set([[LISTING_FIELD, JSON.stringify(this.#listing)]]));
  }

  /**
   * A server without the listing leaves the token alone, as in a rollback. But its entries stay after it has left,
   * until the next server announces itself.
   */
  async #doubtOtherBuilds(): Promise<void> {
    const { keyspace, digest } = this.#listing;
    const servers = await this.#read(keyspace, METHODS_KEY, hashCalls.getAll());
    if (servers.some(([, value]) => listingOf({ entries: entriesIn(value) }) !== digest))
      await this.#write(keyspace, hashCalls.remove([TOKEN_FIELD]));
  }

  /** Whether a server of the lists' objects lacks a list. It ignores removals, and may change or erase the table. */
  async #isListLacking(): Promise<boolean> {
    for (const [keyspace, lists] of Map.groupBy(this.#listing.lists, (list) => list.keyspace)) {
      const { servers } = await this.#read(keyspace, SERVERS_KEY, directoryCalls.info());
      const names = servers.filter(mayRunCalls).map(({ name }) => name);
      if (names.length === 0) continue;
      const hasLists = (entries: string[]): boolean =>
        entries.includes(ANY_ROW) || lists.every(({ table }) => entries.includes(rowMethod(table)));
      const values = await this.#read(keyspace, METHODS_KEY, hashCalls.getMany(names));
      if (values.some((value) => value !== null && !hasLists(entriesIn(value)))) return true;
    }
    return false;
  }

  /** Called four times a second. */
  tick(): void {
    if (this.#ticks++ % TICKS_PER_POLL !== 0 || this.#isPolling) return;
    this.#isPolling = true;
    void this.#poll()
      .catch(this.#onError)
      .finally(() => (this.#isPolling = false));
  }

  stop(): void {
    if (this.#running !== null) this.#running.isStopped = true;
    this.#hasChecked = false;
  }

  async #poll(): Promise<void> {
    const { server, definition, caller } = this.#host;
    const servers = await this.#activeServers();
    // One that has just started has no entries yet.
    if (servers.some(({ id }) => id === "")) return;
    if (servers.find((each) => listingOf(each) !== undefined)?.name !== server) return this.stop();
    const listsAlike = servers.every((each) => listingOf(each) === this.#listing.digest);
    const areAlike = listsAlike && !(await this.#isListLacking());
    // A check wakes objects, and must not lead them to a canary that would migrate them.
    const mayCheck = areAlike && servers.every(({ version }) => version === definition.version);
    if (!mayCheck) this.stop();
    if (this.#running?.isPrecaution === false) return;
    if (listsAlike) await this.#declare();
    const { checked } = await storedListing(this.#read, this.#listing.keyspace);
    const tokens = await this.#tokens();
    const last = isCurrent(checked, tokens) ? checked : null;
    const isComplete = last !== null && last.problem === undefined;
    // A check that is needed must not wait for a slow one.
    if (this.#running !== null) return isComplete ? undefined : this.stop();
    if (last === null || last.problem === MIXED) this.#retry = { failures: 0, at: 0 };
    if (!mayCheck) {
      if (last?.problem !== MIXED && !(isComplete && areAlike))
        await this.#record({ tokens, problem: MIXED });
    } else if (isComplete ? !this.#hasChecked : caller.driver.clock.now() >= this.#retry.at)
      void this.#check(tokens, isComplete).catch(this.#onError);
  }

  /** Those that may run calls, as one that drains still does. The longest-running is first, among those that are up. */
  async #activeServers(): Promise<readonly Server[]> {
    const { directory, deploys } = this.#host;
    const active = (await directory.ask(directoryCalls.info())).servers
      .filter(mayRunCalls)
      .sort((a, b) => Number(b.status === "up") - Number(a.status === "up") || a.lease - b.lease);
    const leases = active.map(({ lease }) => lease).join();
    const stays = ({ name }: Server): boolean => active.some((each) => each.name === name);
    if (!this.#servers.all.every(stays)) this.#hasChecked = false;
    if (leases !== this.#servers.leases || this.#servers.all.some(({ id }) => id === ""))
      this.#servers = { leases, all: await deploys.describe(Promise.resolve(active)) };
    return this.#servers.all;
  }

  /** Draws those that were removed. */
  async #tokens(): Promise<Checked["tokens"]> {
    const tokens = await tokensOf(this.#read, this.#listing);
    if (!tokens.includes(null)) return tokens;
    for (const keyspace of keyspacesOf(this.#listing))
      await this.#write(keyspace, hashCalls.add(TOKEN_FIELD, uniqueId(this.#host.caller.driver)));
    return tokensOf(this.#read, this.#listing);
  }

  async #check(tokens: Checked["tokens"], isPrecaution: boolean): Promise<void> {
    const host = this.#host;
    const running = (this.#running = { isPrecaution, isStopped: false });
    const isStopped = (): boolean => running.isStopped || host.serving.status !== "up";
    const check = new ListCheck(host, {
      isStopped,
      resend: (name, lists) => this.#resend(name, lists),
      rest: isPrecaution ? REST.precaution : REST.needed,
    });
    this.#hasChecked = true;
    try {
      const problem = await check.run().catch((error: unknown) => recordOf(error).message);
      if (isStopped()) return void (this.#hasChecked = false);
      const failures = problem === undefined ? 0 : this.#retry.failures + 1;
      this.#retry = {
        failures,
        at: failures && host.caller.driver.clock.now() + delayAfter(failures, RETRIES),
      };
      if (!isPrecaution || problem !== undefined) await this.#record({ tokens, problem });
    } finally {
      this.#running = null;
    }
  }

  async #resend(object: string, lists: readonly List[]): Promise<void> {
    const requests = (this.#requests ??= new RequestSender(this.#host.caller, this.#host.names));
    const [args, timeout] = [bytesOfText(JSON.stringify(lists)), DEFAULT_CALL_TIMEOUT_MS];
    const answer = await new Promise<Answer | KvorumError>((settle) =>
      requests.send(
        { kind: "relist", object, method: "", args, timeout, signal: undefined, madeBy: null },
        settle,
      ),
    );
    if (answer instanceof KvorumError) throw answer;
    const outcome = outcomeOf(answer);
    if (!outcome.ok) throw errorOf(outcome.error);
  }

  #record(checked: Checked): Promise<unknown> {
    return this.#write(this.#listing.keyspace, hashCalls.set([[CHECKED_FIELD, JSON.stringify(checked)]]));
  }

  #write(keyspace: string, call: Call<unknown>): Promise<unknown> {
    return write({ caller: this.#host.caller, names: new Names(keyspace) }, call, LISTS_KEY);
  }
}

/** Has the servers check the lists, and waits for that. */
export async function relist(caller: Caller, names: Names): Promise<void> {
  const [reader, { keyspace }] = [readerOf(caller), names];
  if ((await storedListing(reader, keyspace)).listing?.keyspace !== keyspace)
    throw new KvorumError("bad-request", `No server of "${keyspace}" has had the option listed.`);
  await write({ caller, names }, hashCalls.remove([TOKEN_FIELD]), LISTS_KEY);
  for (let found; (found = await incompleteLists(reader, keyspace)) !== null;) {
    if (found.state === "no-server") throw new KvorumError("no-server", found.reason);
    if (found.state === "stuck")
      throw new KvorumError(
        "aborted",
        `The lists of "${keyspace}" are incomplete. ${found.reason}`,
        `Its servers try again. \`kvorum object waiting ${keyspace}\` shows the rows that wait.`,
      );
    await caller.driver.sleep(RELIST_POLL_MS);
  }
}
