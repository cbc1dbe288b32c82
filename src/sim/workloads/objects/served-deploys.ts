/**
 * Deploys and rollbacks of a served class with named releases, whose source is the same. Callers start before their
 * servers, and stay after them. Each call, timer and message says which release has made it.
 */
import type { Database } from "../../../client/connect.ts";
import { ACCESS } from "../../../objects/classes/access.ts";
import { SERVES } from "../../../api/objects/published.ts";
import { published } from "../../../objects/classes/releases/published.ts";
import { servedContext } from "../../../objects/served/context.ts";
import { served, type ServedOf } from "../../../objects/served/declare.ts";
import { checkedChoice } from "../../checkers/checked-choice.ts";
import type { SimulationOptions } from "../../simulate.ts";
import { below, Journal, pick, sleep } from "./journal.ts";
import { drawBuckets, nameSuffix } from "./limits.ts";
import type { ObjectWorkload, Recorder } from "./recorder.ts";
import { throwUnlessOfKvorum } from "./served.ts";

interface Deployed extends Journal {
  appendFrom(asked: number, id: number): number;
  check(asked: number, what: string): void;
  /** The number of its calls whose timer or message has yet to run. */
  owed(): number;
}

type Keyspaces = { readonly sim: ServedOf<Deployed> };

const NAMES = ["a", "b"];
const RELEASES = 3;

function classOf(release: number, recorder: Recorder): new () => Deployed {
  return class extends Journal {
    followUps = 0;

    appendFrom(asked: number, id: number): number {
      const { timers, send, db, name } = servedContext();
      this.check(asked, "call");
      if (id % 2 === 0)
        timers.set(`${id}`, { method: "check", after: below(2_000), args: [release, "timer"] });
      else send((db as Database<Keyspaces>).sim, name).check(release, "message");
      return this.append(id);
    }

    check(asked: number, what: string): void {
      if (asked > release)
        recorder.refuse(servedContext().name, `release ${release} has run a ${what} of release ${asked}`);
      if (what !== "call") this.followUps++;
    }

    owed(): number {
      return this.ids.length - this.followUps;
    }
  };
}

export function servedDeploys(options: SimulationOptions): ObjectWorkload<Keyspaces> {
  const choice = checkedChoice(options) as { readonly replication: "raft" };
  const serving = { suspectAfter: 250, onError: throwUnlessOfKvorum };
  return {
    client: { keyspaces: { sim: served<Deployed>(choice) } },
    promises: { keepsOrder: true },
    async test({ db, run, spawn, connect, until }, recorder, isHealed) {
      const declared = (release: number): { keyspaces: Keyspaces } => ({
        keyspaces: { sim: served(classOf(release, recorder), { ...choice, release: `${release}` }) },
      });
      /** While the latest release pauses, it is rolled back. */
      const serve = async ({ sim }: Database<Keyspaces>): Promise<void> => {
        do {
          const server = await sim.serve({ ...serving, ...drawBuckets(options.seed) });
          await sleep(below(4_000));
          await (below(3) > 0 ? server.drain() : server.close()).catch(throwUnlessOfKvorum);
          await sleep(below(1_500));
        } while (!isHealed());
      };
      const deployed = async (): Promise<number> => {
        const all = await published(db.sim[ACCESS]()).catch(throwUnlessOfKvorum);
        return all?.filter(({ entry }) => entry.startsWith(SERVES)).length ?? 0;
      };
      const callers: Promise<void>[] = [];
      for (let release = 1; release <= RELEASES && !isHealed(); release++) {
        const call = async ({ sim }: Database<Keyspaces>, incarnation: number): Promise<void> => {
          const calls: Promise<void>[] = [];
          for (const session = `caller ${release}.${incarnation}`; !isHealed(); await sleep(below(120))) {
            const [key, value] = [pick(NAMES) + nameSuffix(options.seed), recorder.nextId()];
            const append = (): Promise<number> => sim.get(key).call.appendFrom(release, value);
            calls.push(recorder.call({ session, f: "append", key, value }, append));
          }
          await Promise.all(calls);
        };
        callers.push(run(`caller ${release}`, call, declared(release)));
        await sleep(below(500));
        spawn(`server ${release}`, serve, declared(release));
        // Releases have the order of their first servers.
        do await sleep(options.duration / (RELEASES + 1));
        while ((await deployed()) < release);
      }
      while (!isHealed()) await sleep(100);
      await (await connect(declared(RELEASES + 1))).sim.serve(serving);
      await Promise.all(callers);
      for (const key of new Set([...NAMES, ...recorder.objects()])) {
        const { call } = db.sim.get(key);
        await until(`each timer and message of ${key} has run once`, async () => (await call.owed()) === 0);
        await recorder.demandAppend(key, (id) => call.append(id));
        recorder.see({ session: "test", f: "final", key }, await call.list());
      }
    },
  };
}
