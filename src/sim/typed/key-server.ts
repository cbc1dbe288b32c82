/**
 * A simulated server of a service, built on the typed client's real `Member`. Each act is one incarnation of
 * its process. It serves the keys it believes it owns, with handlers that are slow, fail or hang. Its clock
 * drifts and it is paused for up to twice its lease; in the end it drains, closes, is cut off or is killed.
 */
import type { Holding } from "../../client/directory/holdings.ts";
import { Member, type MemberListener } from "../../client/directory/member.ts";
import { Remote } from "../../client/directory/remote.ts";
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Actor, ActorContext } from "../operations/actor.ts";
import { MIN_TTL_MS } from "../checkers/features/leases.ts";
import { ClientProcess } from "./client-process.ts";
import { fencedWrite } from "./contender.ts";

/** Few enough names that a new server sometimes replaces a live one. */
export const SERVER_NAMES = Array.from({ length: 12 }, (_, i) => `s${i}`);

const LOOK_EVERY_MS = 20;
const REQUEST_TIMEOUT_MS = 2000;

export class KeyServer implements Actor {
  readonly #context: ActorContext;
  readonly #directory: string;
  readonly #keys: readonly string[];
  #process: ClientProcess | null = null;
  #healed = false;

  constructor(context: ActorContext, directory: string, keys: readonly string[]) {
    this.#context = context;
    this.#directory = directory;
    this.#keys = keys;
  }

  heal(): void {
    this.#healed = true;
    this.#process?.heal();
  }

  act(done: () => void): void {
    const { random, cluster } = this.#context;
    const process = (this.#process = new ClientProcess(this.#context, this.#healed));
    const { clock, driver, transport } = process;
    const end = (): void => {
      if (clock.killed) return;
      process.kill();
      done();
    };
    const ttl = random.integer(MIN_TTL_MS, 3 * MIN_TTL_MS);
    const terms = {
      url: random.pick(SERVER_NAMES),
      instance: String(this.#context.unique()),
      ttl,
      margin: ttl / 10,
      handover: random.integer(200, 1000),
      shares: true,
    };
    const member = new Member(
      new Remote(driver, this.#directory, REQUEST_TIMEOUT_MS),
      terms,
      this.#handlers(process, end),
    );
    member.start();
    this.#serve(process, member);
    const within = (most: Millis, task: () => void): void =>
      void cluster.scheduler.after(random.between(0, most), () => clock.killed || task());
    within(8000, () => {
      if (this.#healed) return;
      clock.pause();
      within(2 * ttl, () => clock.resume());
    });
    within(6000, () => {
      const fate = this.#healed
        ? "drained"
        : random.pick(["drained", "drained", "cut off", "cut off", "closed", "killed"] as const);
      if (fate === "drained") clock.deliver(() => member.drain());
      else if (fate === "closed") clock.deliver(() => driver.close());
      else {
        transport.close();
        cluster.scheduler.after(fate === "killed" ? 0 : 2 * ttl, end);
      }
    });
  }

  /** The state of a key is the token of the owner that handed it over. */
  #handlers({ clock }: ClientProcess, end: () => void): MemberListener {
    const { random } = this.#context;
    const later = (task: () => void): void =>
      void clock.setTimer(random.between(0, random.chance(0.05) ? 1500 : 20), task);
    return {
      acquire: ({ key, token, owners, lease, state }, done) => {
        const stateOf = state === undefined ? null : Number(binaryString(state));
        this.#context.invoke("acquired", key, [token, owners > 1, lease.id, stateOf])("ok");
        later(() => done(random.chance(0.97)));
      },
      release: ({ token }, done) => later(() => done(binaryBytes(String(token)))),
      onOver: () => void clock.setTimer(0, end),
      onStopped: () => undefined,
      onSettled: () => undefined,
      onStatus: () => undefined,
      onError: () => undefined,
    };
  }

  #serve(process: ClientProcess, member: Member): void {
    const { random } = this.#context;
    const acts = ({ key, token }: Holding): void => this.#context.invoke("acts", key, token)("ok");
    for (const holding of this.#keys.flatMap((key) => member.use(key) ?? [])) {
      acts(holding);
      if (random.chance(0.002)) member.holdings.end(holding, "forgotten");
      if (holding.running > 0 || !random.chance(0.1)) continue;
      holding.running++;
      // A request that takes a while, and then writes without another look at its ownership.
      process.clock.setTimer(random.between(0, 100), () => {
        process.write(
          fencedWrite(holding.key, holding.token, this.#context.unique(), this.#directory),
          () => {
            if (holding.lease.isHeld() && !holding.stopped) acts(holding);
            member.holdings.endRequest(holding);
          },
        );
      });
    }
    process.clock.setTimer(LOOK_EVERY_MS, () => this.#serve(process, member));
  }
}
