import { createHash, createSecretKey, randomInt, randomUUID } from "node:crypto";
import { expect, test, vi } from "vitest";
import { z } from "zod";
import { context, served } from "../../entries/client.ts";
import { simulate } from "../../entries/testing.ts";
import { type ClassOptions, Definition } from "../classes/definition.ts";
import { ObjectState } from "../classes/object-state.ts";
import type { ObjectClass } from "../classes/types.ts";

const KEY = "mail_key_Xq7Lm2Rt9Vb4";

class Vault {
  readonly #secrets = new Map([["mail", KEY]]);
  get mail(): string {
    return KEY;
  }
  get(name: string): string | undefined {
    return this.#secrets.get(name);
  }
}

const configOf = () =>
  Object.freeze({
    key: KEY,
    hex: "00ff00ff00ff00ff",
    url: "postgres://app:hunter2@db.invalid:5432/app",
    mode: "live",
    credits: 0,
    isPro: false,
    launch: new Date(0),
    bytes: Buffer.from(KEY),
    mail: { smtp: { password: KEY } },
    keys: new Map([["mail", KEY]]),
    tokens: new Set([KEY]),
    vault: Object.freeze(new Vault()),
    signing: createSecretKey(Buffer.from(KEY)),
    secret: (): string => KEY,
  });
type Config = ReturnType<typeof configOf>;

function serve(fill: (config: Config) => unknown, options: ClassOptions<object> = {}, config = configOf()) {
  class Mailer {
    sent = 0;
    mode = "live";
    value: unknown;
    config: Config;
    constructor(given: Config) {
      this.config = given;
      this.value = fill(given);
    }
  }
  return new Definition(Mailer as ObjectClass, options, { replicated: false }).servedWith(
    [config],
    console.error,
  );
}

test.each<[string, (config: Config) => unknown]>([
  ["a string", ({ key }) => key],
  ["a longer string", ({ key }) => `Bearer ${key}`],
  ["an encoding", ({ key }) => btoa(`api:${key}`)],
  ["a hash", ({ key }) => createHash("sha256").update(key).digest()],
  ["decoded bytes", ({ hex }) => Buffer.from(hex, "hex")],
  ["encoded bytes", ({ bytes }) => bytes.toString("base64")],
  ["a part of a string", ({ url }) => new URL(url).password],
  ["a number", ({ credits }) => credits],
  ["a choice", ({ isPro }) => (isPro ? 100 : undefined)],
  ["a time", ({ launch }) => launch.getTime()],
  ["a deadline", ({ credits }) => Date.now() + credits],
  ["an object from deep inside", ({ mail }) => mail.smtp],
  ["a copy", ({ mail }) => structuredClone(mail)],
  ["a member beside a random one", ({ key }) => ({ id: randomUUID(), headers: [{ key }] })],
  ["a key of a map", ({ key }) => new Map([[key, 0]])],
  ["an entry", ({ keys }) => keys.get("mail")],
  ["the elements of a set", ({ tokens }) => [...tokens]],
  ["the result of a getter", ({ vault }) => vault.mail],
  ["the result of a method", ({ vault }) => vault.get("mail")],
  ["the result of a function", ({ secret }) => secret()],
  [
    "a value beside a checked one",
    (config) => btoa(z.object({ mode: z.enum(["live"]), key: z.string() }).parse(config).key),
  ],
  ["a checked value", ({ key }) => `Bearer ${z.string().startsWith("mail_").parse(key)}`],
  ["a value beside one that has no stand-in", ({ key, signing }) => (structuredClone(signing), key)],
])("a field that gets %s from a dependency is refused, unless an option lists it", (_, fill) => {
  const refusal = /fills this\.value from .* transient: \["value"\].* stored: \["value"\]/;
  expect(() => serve(fill)).toThrow(refusal);
  const snapshotWith = (options: ClassOptions<object>): string =>
    ObjectState.create(serve(fill, options), "one").snapshot();
  expect(snapshotWith({ transient: ["value"] })).not.toContain("value");
  expect(snapshotWith({ stored: ["value"] })).not.toContain("config");
});

test("the option stored cannot list a field that is left out", () => {
  expect(() => serve(({ mail }) => mail, { stored: ["value"] })).toThrow("instead of a copy");
});

let made = 0;

test.each<[string, (config: Config) => unknown]>([
  ["equals a value of a dependency", ({ credits, mode }) => [credits * 0, mode && "live"]],
  ["is an object of a dependency", ({ vault }) => vault],
  ["is random", () => [randomUUID(), randomInt(2), Math.random() < 0.5]],
  ["is the time", () => [Date.now(), new Date(), performance.now()]],
  ["is counted", () => made++ % 2],
  ["is set after a check", ({ mode }) => (z.enum(["live"]).parse(mode), "live")],
])("a field that %s is accepted", (_, fill) => {
  expect(serve(fill).canConstruct).toBe(true);
});

test("no function of a dependency gets an altered value, and none changes it", () => {
  const secret = vi.fn<(...args: unknown[]) => string>(() => KEY);
  const config = { ...configOf(), secret };
  serve((given) => void (given.secret as typeof secret)(given.key), {}, config);
  expect(new Set(secret.mock.calls.flat())).toEqual(new Set([KEY]));
  expect(config.bytes.toString()).toBe(KEY);
});

test("a constructor that needs the name of its object is refused at the first one", () =>
  simulate({ keyspaces: {}, nodes: 1, seed: 1, faults: [] }, async (sim) => {
    class Tenant {
      key: string;
      constructor(keys: Record<string, string>) {
        this.key = keys[context().name]!;
      }
      send(): void {}
    }
    const { tenants } = await sim.connect({ keyspaces: { tenants: served(Tenant) }, ensure: true });
    await tenants.serve({ dependencies: [{ acme: KEY }], onError() {} });
    await expect(tenants.get("acme").call.send()).rejects.toThrow("fills this.key");
  }));

test("a stored secret goes when its field becomes transient, and a rollback starts the field anew", () => {
  class Mailer {
    sent = 0;
    // Too large for each call to write a snapshot.
    log = "x".repeat(2_000);
    key: string;
    constructor(key: string) {
      this.key = key;
    }
    send(): unknown {
      return [++this.sent, this.key];
    }
    read(): string {
      return this.key;
    }
  }
  const keyspaces = { mailers: served(Mailer, { stored: ["key"] }) };
  return simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async (sim) => {
    const deploy = async (option: "stored" | "transient", key: string): Promise<unknown> => {
      const { mailers } = await sim.connect({
        keyspaces: { mailers: served(Mailer, { [option]: ["key"], readOnly: ["read"] }) },
      });
      const server = await mailers.serve({ dependencies: [key] });
      const { call } = mailers.get("one");
      const results = [await call.read(), await call.send(), await call.send()];
      await server.close();
      return results;
    };
    expect(await deploy("stored", "old")).toEqual(["old", [1, "old"], [2, "old"]]);
    expect(await deploy("transient", "new")).toEqual(["new", [3, "new"], [4, "new"]]);
    expect(await deploy("stored", "last")).toEqual(["last", [5, "last"], [6, "last"]]);
  });
});

test("a constructor that connects at once is given no other valid host or port", () => {
  const seen = new Set<string>();
  class Connecting {
    sent = 0;
    constructor({ host, port, text }: { host: string; port: number; text: string }) {
      for (const url of [`redis://${host}:${port}`, `redis://${host}:${text}`])
        if (URL.canParse(url)) seen.add(url.toLowerCase());
    }
  }
  const dependencies = [{ host: "db", port: 6379, text: "6379" }];
  new Definition(Connecting as ObjectClass, {}, { replicated: false }).servedWith(
    dependencies,
    console.error,
  );
  expect([...seen]).toEqual(["redis://db:6379"]);
});
