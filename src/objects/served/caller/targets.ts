/**
 * Where a caller sends the requests for an object whose owner it does not know: to the server that the directory would
 * choose. That server has the object assigned while it loads it, and for a read does without an owner.
 */
import { bytesOfText } from "../../../api/objects/messages.ts";
import * as directoryCalls from "../../../api/types/directory/calls.ts";
import type { DirectoryServer, Owner } from "../../../api/types/directory/replies.ts";
import { Lookups } from "../../../client/directory/lookups.ts";
import type { Remote } from "../../../client/directory/remote.ts";
import { rendezvousSeed, rendezvousWinner } from "../../../core/placement/rendezvous.ts";

/** In the place of a token: the server does not own the object, and only reads it. */
export const UNOWNED = 0;
/** In the place of a token: the server owns the object, unless another one already did. */
export const GUESSED = -1;

const SERVERS_KNOWN_MS = 1_000;

interface Candidate {
  readonly seed: number;
  readonly weight: number;
  readonly reader: Owner;
  readonly guess: Owner;
}

const candidateOf = (server: DirectoryServer): Candidate => ({
  seed: rendezvousSeed(bytesOfText(server.name)),
  weight: server.weight,
  reader: { ...server, token: UNOWNED, shared: false },
  guess: { ...server, token: GUESSED, shared: false },
});

/** The servers among which the directory chooses the owner of a sleeping object. */
export const candidatesAmong = (servers: readonly DirectoryServer[]): Candidate[] =>
  servers.filter(({ status }) => status === "up").map(candidateOf);

export class Targets {
  readonly #directory: Remote;
  readonly #owners: Lookups;
  #asking: Promise<void> = Promise.resolve();
  #askedAt = -Infinity;
  /** Empty while they are being asked for. */
  #servers: readonly Candidate[] = [];

  constructor(directory: Remote) {
    this.#directory = directory;
    this.#owners = new Lookups(directory, { assigns: false });
  }

  /** Asks nobody. Undefined unless the servers are known. */
  guess(object: string): Owner | undefined {
    return this.#isRecent ? rendezvousWinner(this.#servers, bytesOfText(object))?.guess : undefined;
  }

  /** The owner, or else the server that all callers choose for the object. Undefined if none is known. */
  async find(object: string, onlyReads: boolean): Promise<Owner | undefined> {
    if (!this.#isRecent) this.#asking = this.#askForServers();
    const [owner] = (await this.#owners.ask(object)).owners;
    if (owner !== undefined) return owner;
    await this.#asking;
    return rendezvousWinner(this.#servers, bytesOfText(object))?.[onlyReads ? "reader" : "guess"];
  }

  /** A server has left or failed, so no further call should be sent to it on a guess. */
  forgetServers(): void {
    this.#askedAt = -Infinity;
  }

  get #isRecent(): boolean {
    return this.#directory.driver.clock.now() - this.#askedAt < SERVERS_KNOWN_MS;
  }

  async #askForServers(): Promise<void> {
    this.#askedAt = this.#directory.driver.clock.now();
    this.#servers = [];
    // The ordinary look-up, which follows, reports the problem.
    const { servers } = await this.#directory.ask(directoryCalls.info()).catch(() => ({ servers: [] }));
    this.#servers = candidatesAmong(servers);
  }
}
