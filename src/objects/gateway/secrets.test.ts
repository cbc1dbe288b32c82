/** Nothing reaches a page unless the program has chosen to send it (SPEC.md, GV6). */
import { expect, test } from "vitest";
import { z } from "zod";
import type { Database } from "../../entries/client.ts";
import { gateway, paged } from "../../entries/gateway.ts";
import { simulate } from "../../entries/testing.ts";
import {
  type Build,
  CONTAINERS,
  keyspacesOf,
  make,
  type Plan,
  REFUSED,
  SECRET,
  secret,
  shownOf,
  STORED,
  UNSTORED,
} from "./secrets.testkit.ts";

const BUILDS = { earlier: keyspacesOf("earlier"), later: keyspacesOf("later") };
type Db = Database<typeof BUILDS.later>;

/** The builds of the owner and of the gateway, through a deploy and a rollback. */
const STAGES: readonly (readonly [owner: Build, gateway: Build])[] = [
  ["earlier", "earlier"],
  ["later", "earlier"],
  ["later", "later"],
  ["earlier", "later"],
  ["earlier", "earlier"],
];

const namesIn = <T extends object>(record: T): (keyof T)[] => Object.keys(record) as (keyof T)[];
const below = (bound: number): number => Math.floor(Math.random() * bound);

/** Each leaf, in containers that the seed decides. */
function drawPlans(leaves: readonly Plan["leaf"][], build: Build): Plan[] {
  const names = namesIn(CONTAINERS);
  return leaves.map((leaf) => ({
    leaf,
    label: `${leaf} of the ${build} build`,
    containers: Array.from({ length: below(4) }, () => names[below(names.length)]!),
  }));
}

function gatewayOf(db: Db, build: Build, plans: readonly Plan[], errors: string[]) {
  const allow = (): boolean => true;
  const made = (label: string): unknown =>
    make(
      plans.find((plan) => plan.label === label)!,
      build,
    );
  const [state, events] = [z.string().transform(made), z.string().transform(made)];
  return gateway(db, {
    authenticate: ({ token }) => ({ id: token, password: secret("a visitor"), wears: token.split(":")[1] }),
    onError: ({ message }) => errors.push(message),
    objects: {
      served: {
        allow,
        expose: [
          "field",
          "computed",
          "copied",
          "moved",
          "row",
          "items",
          "whole",
          "fail",
          "refuse",
          "failing",
        ],
        view: (safe) => (safe.plan === null ? safe : safe.shown()),
        views: { shownView: true, rowView: true, list: paged(), wholeView: true, failingView: true },
        presence: { state: z.string() },
      },
      replicated: {
        allow,
        expose: ["field", "fail", "refuse"],
        view: (safe) => (safe.plan === null ? safe : safe.shown()),
      },
      rooms: { allow, presence: { show: ({ wears }) => (wears ? made(wears) : null), state, events } },
    },
  });
}

/** What a page has got. Any refusal is to be `internal`, which says nothing. */
const outcomeOf = (asked: Promise<unknown>): Promise<unknown> =>
  asked.catch((error: { code: unknown }) => (error.code === "internal" ? REFUSED : error));

async function lastOf(items: AsyncIterable<unknown>): Promise<unknown> {
  let last: unknown;
  for await (last of items);
  return last;
}

test("pages get what was chosen and no secret, on both transports, through a deploy and a rollback", () =>
  simulate({ keyspaces: BUILDS.earlier, seeds: 1, faults: [], nodes: 1 }, async (sim) => {
    const plans: Plan[] = [];
    const errors: string[] = [];
    const spawnGateway = (build: Build) =>
      sim.spawn(`${build} gateway`, (db) => gatewayOf(db, build, plans, errors), {
        keyspaces: BUILDS[build],
      });
    const gateways = { earlier: spawnGateway("earlier"), later: spawnGateway("later") };
    const all = Object.values(gateways);
    await Promise.all(all.map((each) => each.ready()));
    const transports = ["websocket", "http"] as const;
    const visit = (name: string, token: string, at = below(2)) =>
      sim.visit(name, all, { token, transport: transports[at]!, onError: () => undefined });
    const readers = transports.map((transport, at) => visit(transport, transport, at));
    const others: typeof readers = [];
    type Page = (typeof readers)[number]["page"];

    async function expectValue(page: Page, plan: Plan, owner: Build, copier: Build): Promise<void> {
      const { label } = plan;
      const { call } = page.served.get(label);
      const check = async (route: string, asked: Promise<unknown>, by: Build): Promise<void> =>
        expect(await outcomeOf(asked), `${route}: ${JSON.stringify(plan)}`).toEqual(shownOf(plan, by));
      await check("single view", page.served.get(label).read(), copier);
      await check("named view", page.served.get(label, "shownView").read(), owner);
      await check("replicated view", page.replicated.get(label).read(), copier);
      if (!(plan.leaf in STORED)) return;
      await check("view of a row", page.served.get(label, "rowView").read(), owner);
      const rows = page.served.get(label, "list").read();
      await check(
        "paged view",
        rows.then(([row]) => row),
        owner,
      );
      for (const method of ["field", "computed", "copied", "row"] as const)
        await check(method, call[method](), copier);
      for (const method of ["items", "moved"] as const) await check(method, lastOf(call[method]()), copier);
      await check("replicated result", page.replicated.get(label).call.field(), copier);
      // The first gateway's result is kept, and answered by all later ones.
      const kept = gateways[copier]
        .value!.as({ id: "ada" } as never)
        .served.get(label, { idempotencyKey: "key" });
      await check("kept result", kept.call.field(), copier);
    }

    async function expectErrors(page: Page): Promise<void> {
      const [safe, copy] = [page.served.get("empty"), page.replicated.get("empty")];
      const views = [
        safe,
        copy,
        page.served.get("empty", "wholeView"),
        page.served.get("empty", "failingView"),
      ];
      const calls = [safe.call.whole(), safe.call.fail(), copy.call.fail(), lastOf(safe.call.failing())];
      for (const outcome of await Promise.all([...views.map((view) => view.read()), ...calls].map(outcomeOf)))
        expect(outcome).toBe(REFUSED);
      for (const { call } of [safe, copy]) await expect(call.refuse()).rejects.toThrow("Not now.");
    }

    /** A guest wears, announces and emits each value. Its id is a secret too, but not from its own page. */
    async function expectPresence(plan: Plan, copier: Build): Promise<void> {
      const { label } = plan;
      const shown = shownOf(plan, copier);
      const [wearer, speaker] = [
        visit(`wearer of ${label}`, `guest:${label}`),
        visit(`speaker of ${label}`, "guest"),
      ];
      others.push(wearer, speaker);
      const heard: unknown[] = [];
      const rooms = [...readers, speaker].map(({ page }) => page.rooms.get(label));
      const stops = rooms.flatMap((room) => [
        room.subscribe(() => undefined),
        room.onEvent((data) => heard.push(data)),
      ]);
      await Promise.all(rooms.map((room) => room.read()));
      const worn = wearer.page.rooms.get(label);
      worn.subscribe(() => undefined);
      expect(await outcomeOf(worn.read())).toBe(shown === REFUSED ? REFUSED : undefined);
      rooms[2]!.announce(label);
      rooms[2]!.emit(label);
      await sim.sleep(1_000);
      for (const { present } of rooms.slice(0, 2)) {
        const got = present
          .flatMap(({ visitor, state }) => [visitor, state])
          .filter((each) => (each ?? null) !== null);
        expect([got, heard]).toEqual(
          shown === REFUSED
            ? [[], []]
            : [
                [shown, shown],
                [shown, shown],
              ],
        );
      }
      for (const stop of stops) stop();
      for (const { page } of [wearer, speaker]) page.close();
    }

    const stranger = visit("stranger", secret("an id"));
    let server: { drain(): Promise<unknown> } | undefined;
    for (const [stage, [owner, copier]] of STAGES.entries()) {
      if (owner !== STAGES[stage - 1]?.[0]) {
        await server?.drain();
        const dependencies: [{ key: string }] = [{ key: secret("a dependency") }];
        const main = async (db: Db) => {
          const started = await db.served.serve({ dependencies, onError: () => undefined });
          const leaves = [...namesIn(STORED), ...(stage === 0 ? namesIn(UNSTORED) : [])];
          const drawn =
            stage > 1
              ? []
              : drawPlans(
                  leaves.filter((leaf) => stage > 0 || leaf !== "added"),
                  owner,
                );
          for (const plan of drawn) {
            await db.served.get(plan.label).call.fill(plan);
            await (await db.replicated.open(plan.label)).call.plant(plan);
          }
          plans.push(...drawn);
          return started;
        };
        server = await sim.spawn(`owner ${stage}`, main, { keyspaces: BUILDS[owner] }).ready();
      }
      gateways[copier].restore();
      await gateways[copier].ready();
      if (copier !== STAGES[stage - 1]?.[1]) gateways[copier === "later" ? "earlier" : "later"].kill();
      await sim.sleep(1_000);

      // The transports take turns, so that each gets each value.
      const pageFor = (at: number): Page => readers[(stage + at) % 2]!.page;
      await Promise.all([
        ...plans.map((plan, at) => expectValue(pageFor(at), plan, owner, copier)),
        expectErrors(pageFor(0)),
      ]);
      if (stage === 2) await Promise.all(plans.map((plan) => expectPresence(plan, copier)));

      const [mine, ...theirs] = [stranger, ...readers].map(({ page }) => page.served.get(plans[0]!.label));
      const stops = [mine!, ...theirs].map((safe) => safe.subscribe(() => undefined));
      mine!.announce(`stage ${stage}`);
      await sim.until("the readers see the stranger", () =>
        theirs.every(({ present }) => present.some(({ state }) => state === `stage ${stage}`)),
      );
      for (const stop of stops) stop();
    }

    const frames = [...readers, ...others].flatMap((visitor) => visitor.frames);
    frames.push(...stranger.frames.map((frame) => frame.replaceAll(`"visitor":"${secret("an id")}"`, "")));
    expect(frames.filter((frame) => frame.includes(SECRET))).toEqual([]);
    expect(errors.join()).toContain("An instance of Bare cannot reach a page");
  }));
