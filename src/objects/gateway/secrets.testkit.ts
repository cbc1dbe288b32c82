/** Two builds of classes that hold a secret wherever a class can, and what a page is to get of each value. */
import { plainCopy, PublicError, replicated, served, table } from "../../entries/client.ts";
import type { TablePage } from "../classes/page.ts";

export const SECRET = "hunter2";
export const secret = (place: string): string => `${SECRET} in ${place}`;
export const REFUSED = Symbol("refused");

export type Build = "earlier" | "later";

/** A leaf with its label, inside containers from the innermost outwards. */
export interface Plan {
  readonly leaf: keyof typeof STORED | keyof typeof UNSTORED;
  readonly label: string;
  readonly containers: readonly (keyof typeof CONTAINERS)[];
}

/** Has no `toJSON`. */
class Bare {
  readonly name: string;
  protected readonly password = secret("a private field");
  readonly _code = secret("a field with an underscore");
  protected readonly byKey = new Map([[secret("a key"), secret("a value")]]);
  protected readonly all = new Set([secret("a set")]);

  constructor(name: string) {
    this.name = name;
  }
  get signature(): string {
    return secret("a getter");
  }
}

class Member extends Bare {
  protected readonly friend = new Bare(secret("a nested instance"));

  toJSON(): unknown {
    return this.name;
  }
}

class LaterMember extends Member {
  protected readonly token = secret("a field of the later build");
}

/** The earlier build has it without a `toJSON`. */
class Mended extends LaterMember {}
class Unmended extends Bare {}
/** The earlier build lacks it. */
class Added extends LaterMember {}

/** Chooses another instance of its class, if it has one. */
class Box {
  readonly inside: unknown;
  protected readonly key = secret("a box");

  constructor(inside: unknown) {
    this.inside = inside;
  }
  toJSON(): unknown {
    return this.inside instanceof Box ? this.inside : { inside: this.inside };
  }
}

class Vault {
  readonly #code = secret("a # field");
  readonly [Symbol.iterator] = secret("a symbol");
  protected readonly copy = this.#code;
  readonly toJSON: () => string;

  constructor(label: string) {
    this.toJSON = () => label;
  }
}

class Hand extends Array<string> {}
class Index extends Map<string, string> {}
class Tags extends Set<string> {}
class Failure extends Error {
  override readonly name = "Failure";
}

class Key extends Uint8Array {
  toJSON(): string {
    return "a key";
  }
}

const CLASSES = {
  earlier: { Bare, Box, Member, Mended: Unmended },
  later: { Bare, Box, Member: LaterMember, Mended, Added },
};

const laden = <E extends Error>(error: E): E =>
  Object.assign(error, { cause: new Error(secret("a cause")), query: secret("a property of an error") });

/** How a value is made, and what a page gets of it if that build copies it. */
type Leaf = readonly [
  make: (label: string, by: Build) => unknown,
  shown: (label: string, by: Build) => unknown,
];

const asLabel = (label: string): unknown => label;
const refused = (): unknown => REFUSED;
const ifLater = (label: string, build: Build): unknown => (build === "later" ? label : REFUSED);

export const STORED = {
  data: [asLabel, asLabel],
  bare: [(label) => new Bare(label), refused],
  member: [(label, build) => new CLASSES[build].Member(label), asLabel],
  mended: [(label, build) => new CLASSES[build].Mended(label), ifLater],
  added: [(label) => new Added(label), ifLater],
} satisfies Record<string, Leaf>;

export const UNSTORED = {
  vault: [(label) => new Vault(label), asLabel],
  "own toJSON": [(label) => ({ code: secret("an object with a toJSON"), toJSON: () => label }), asLabel],
  "array with a property": [
    (label) => Object.assign([label], { code: secret("an array") }),
    (label) => [label],
  ],
  "object with a symbol": [
    (label) => Object.defineProperty({ label, [Symbol("code")]: SECRET }, "hidden", { value: SECRET }),
    (label) => ({ label }),
  ],
  "toJSON that is no function": [(label) => Object.assign(new Member(label), { toJSON: NaN }), refused],
  "subclass of Array": [() => Hand.of(secret("a subclass")), refused],
  "subclass of Map": [() => new Index([[SECRET, SECRET]]), refused],
  "subclass of Set": [() => new Tags([SECRET]), refused],
  "subclass of Uint8Array": [() => new Key(1), () => "a key"],
  "subclass of Error": [() => laden(new Failure(secret("a message"))), refused],
  "unlisted class": [(label) => new (class extends Bare {})(label), refused],
} satisfies Record<string, Leaf>;

type Wrap = (inside: unknown) => unknown;
const unchanged = (wrap: Wrap): readonly [make: Wrap, shown: Wrap] => [wrap, wrap];

export const CONTAINERS = {
  array: unchanged((inside) => [inside]),
  object: unchanged((inside) => ({ member: inside })),
  key: unchanged((inside) => new Map([[inside, 1]])),
  value: unchanged((inside) => new Map([[1, inside]])),
  set: unchanged((inside) => new Set([inside])),
  box: [(inside) => new Box([inside]), (inside) => ({ inside: [inside] })],
  boxes: [(inside) => new Box(new Box([inside])), (inside) => ({ inside: [inside] })],
} satisfies Record<string, readonly [make: Wrap, shown: Wrap]>;

const LEAVES: Record<Plan["leaf"], Leaf> = { ...STORED, ...UNSTORED };

export const make = ({ leaf, label, containers }: Plan, build: Build): unknown =>
  containers.reduce((inside, name) => CONTAINERS[name][0](inside), LEAVES[leaf][0](label, build));

export function shownOf({ leaf, label, containers }: Plan, build: Build): unknown {
  const shown = LEAVES[leaf][1](label, build);
  return shown === REFUSED ? shown : containers.reduce((inside, name) => CONTAINERS[name][1](inside), shown);
}

export function keyspacesOf(build: Build) {
  class Safe {
    value: unknown = null;
    plan: Plan | null = null;
    code = secret("a field of the object");

    plant(plan: Plan): void {
      this.plan = plan;
      if (plan.leaf in STORED) this.value = make(plan, build);
    }
    field(): unknown {
      return this.value;
    }
    made(): unknown {
      return make(this.plan!, build);
    }
    shown(): unknown {
      return this.plan!.leaf in STORED ? this.value : this.made();
    }
    fail(): never {
      throw laden(new Failure(secret("a message")));
    }
    refuse(): never {
      throw laden(new PublicError("Not now."));
    }
  }

  class ServedSafe extends Safe {
    rows = table<unknown>();
    cache = secret("a transient field");
    readonly service: { readonly key: string };

    constructor(service: { readonly key: string }) {
      super();
      this.service = service;
    }
    async fill(plan: Plan): Promise<void> {
      this.plant(plan);
      await this.rows.set("row", this.value);
    }
    _derived(): unknown {
      return this.value;
    }
    computed(): unknown {
      return this._derived();
    }
    copied(): unknown {
      return (this.value = plainCopy(this.value));
    }
    /** Stores the value anew, after it has been out of the state. */
    async *moved(): AsyncGenerator {
      const { value } = this;
      this.value = null;
      yield await Promise.resolve(null);
      yield (this.value = value);
    }
    row(): Promise<unknown> {
      return this.rows.get("row");
    }
    async list(_visitor: unknown, page: TablePage): Promise<unknown[]> {
      return (await this.rows.first(10, page)).map(({ value }) => value);
    }
    async *items(): AsyncGenerator {
      yield await this.row();
    }
    async *failing(): AsyncGenerator {
      yield await Promise.resolve().then(() => this.fail());
    }
    whole(): this {
      return this;
    }
    // Views need names of their own, since a page could call an exposed one as anybody.
    shownView(): unknown {
      return this.shown();
    }
    rowView(): Promise<unknown> {
      return this.row();
    }
    wholeView(): this {
      return this;
    }
    failingView(): unknown {
      return this.fail();
    }
  }

  const options = { shards: 1, classes: CLASSES[build] };
  return {
    served: served(ServedSafe, { ...options, transient: ["cache", "service"], computed: ["_derived"] }),
    replicated: replicated(Safe, options),
    rooms: served(Safe, options),
  };
}
