import { randomInt, randomUUID } from "node:crypto";
import { expect, test } from "vitest";
import { z } from "zod";
import { context, served } from "../../entries/client.ts";
import { simulate } from "../../entries/testing.ts";
import { type ClassOptions, Definition } from "../classes/definition.ts";
import { ObjectState } from "../classes/object-state.ts";
import type { ObjectClass } from "../classes/types.ts";

const KEY = "mail_key_Xq7Lm2Rt9Vb4";

class Vault {
  readonly options = { token: "vault-token" };
  get closed(): never {
    throw new Error("No getter is to be called.");
  }
}

const configOf = () =>
  Object.freeze({
    key: KEY,
    hex: "00ff00ff00ff00ff",
    url: "postgres://app:hunter2@db.invalid:5432/app",
    mode: "live",
    pin: "1234",
    password: "secret",
    socket: { readiness: "open" },
    tenants: ["acme"],
    credits: 0,
    isPro: false,
    bytes: Buffer.from([200, 1, 2, 3, 4, 5, 6, 7, 255]),
    mail: { smtp: { password: KEY } },
    keys: new Map([["mail", KEY]]),
    tokens: new Set([KEY]),
    vault: Object.freeze(new Vault()),
  });
type Config = ReturnType<typeof configOf>;

function serve(fill: (config: Config) => unknown, options: ClassOptions<object> = {}, config = configOf()) {
  class Mailer {
    sent = 0;
    mode = "live";
    value: unknown;
    password = "";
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
  [
    "the encoding of a checked value",
    ({ key }) => `Basic ${btoa(`${z.string().startsWith("mail_").parse(key)}:`)}`,
  ],
  ["a URL", ({ url }) => `https://a.invalid/?db=${encodeURIComponent(url)}`],
  ["hexadecimal", ({ key }) => Buffer.from(key).toString("hex")],
  ["the bytes of a string", ({ key }) => new TextEncoder().encode(key)],
  ["base64url", ({ bytes }) => bytes.toString("base64url")],
  ["a short string", ({ pin }) => `PIN ${pin}`],
  ["a word that the class names", ({ password }) => password],
  ["a string that is joined with a random one", ({ key }) => randomUUID() + key],
  ["decoded bytes", ({ hex }) => Buffer.from(hex, "hex")],
  ["encoded bytes", ({ bytes }) => bytes.toString("base64")],
  ["the password of a URL", ({ url }) => new URL(url).password],
  ["an object from deep inside", ({ mail }) => mail.smtp],
  ["a copy", ({ mail }) => structuredClone(mail)],
  ["a member beside a random one", ({ key }) => ({ id: randomUUID(), headers: [{ key }] })],
  ["a key of a map", ({ key }) => new Map([[key, 0]])],
  ["an entry", ({ keys }) => keys.get("mail")],
  ["the elements of a set", ({ tokens }) => [...tokens]],
  ["a member of an instance", ({ vault }) => vault.options.token],
])("a field that gets %s from a dependency is refused, unless an option lists it", (_, fill) => {
  const refusal = /fills this\.value with .* transient: \["value"\].* stored: \["value"\]/;
  expect(() => serve(fill)).toThrow(refusal);
  const snapshotWith = (options: ClassOptions<object>): string =>
    ObjectState.create(serve(fill, options), "one").snapshot();
  expect(snapshotWith({ transient: ["value"] })).not.toContain("value");
  expect(snapshotWith({ stored: ["value"] })).not.toContain("config");
});

test("the option stored cannot list a field that is left out", () => {
  expect(() => serve(({ mail }) => mail, { stored: ["value"] })).toThrow("instead of a copy");
});

test.each<[string, (config: Config) => unknown]>([
  ["is a number or a boolean of a dependency", ({ credits, isPro }) => [credits, isPro]],
  ["equals a literal of the class", () => "live"],
  ["equals a word whose property the class does not name", () => "open"],
  ["has a short string as a part of a word", () => ["a12345", "ab-1234-cd"]],
  ["is an object of a dependency", ({ vault }) => vault],
  ["is random", () => [randomUUID(), randomInt(2), Math.random() < 0.5]],
  ["is the time", () => [Date.now(), new Date(), new Date().toISOString()]],
])("a field that %s is accepted", (_, fill) => {
  expect(serve(fill).canConstruct).toBe(true);
});

test("a server tries a constructor once, with the very dependencies", () => {
  const given: unknown[] = [];
  const [definition, config] = [serve((each) => given.push(each) && randomUUID()), configOf()];
  given.length = 0;
  definition.servedWith([config], console.error);
  expect(given.map((each) => each === config)).toEqual([true]);
});

test("a long dependency is not read to its end", () => {
  let read = 0;
  const prices = new Proxy(Array<string>(50_000).fill("item 1"), {
    get: (all, key) => (read++, Reflect.get(all, key)),
    getOwnPropertyDescriptor: (all, key) => (read++, Reflect.getOwnPropertyDescriptor(all, key)),
  });
  serve((): unknown => randomUUID(), {}, { ...configOf(), tenants: prices });
  expect(read).toBeLessThan(5_000);
});

test("a constructor that needs the name of its object is refused at the first one", () =>
  simulate({ keyspaces: {}, nodes: 1, seed: 1, faults: [] }, async (sim) => {
    class Tenant {
      name = context().name;
      key: string;
      constructor(keys: Record<string, string>) {
        this.key = keys[context().name]!;
      }
      send(): void {}
    }
    const { tenants } = await sim.connect({ keyspaces: { tenants: served(Tenant) }, ensure: true });
    await tenants.serve({ dependencies: [{ acme: KEY, name: "acme" }], onError() {} });
    await expect(tenants.get("acme").call.send()).rejects.toThrow("fills this.key with");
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
    expect(await deploy("stored", "gone")).toEqual(["gone", [1, "gone"], [2, "gone"]]);
    expect(await deploy("transient", "new")).toEqual(["new", [3, "new"], [4, "new"]]);
    expect(await deploy("stored", "last")).toEqual(["last", [5, "last"], [6, "last"]]);
  });
});
