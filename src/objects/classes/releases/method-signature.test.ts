/** What a method is known to ignore, in the forms that people and compilers write. */
import { expect, test } from "vitest";
import { z } from "zod";
import { z as z3 } from "zod/v3";
import type { Method } from "../../state/values/inspect.ts";
import { encodeArguments } from "../encoding.ts";
import { signatureOf } from "./method-signature.ts";
import { ignoredBy, parseSignature, takes } from "./signature.ts";

// From text, since the compiler of the tests would rewrite them.
// oxlint-disable-next-line typescript/no-implied-eval
const methodOf = (source: string): Method => new Function(`return ({ ${source} }).post`)() as Method;

const ARGS = encodeArguments([
  "a, b",
  { pinned: true, to: { id: 1, name: "" }, none: undefined },
  3,
  undefined,
]);

test.each([
  ["post() {}", [0, 1, 2]],
  ["post(text) {}", [1, 2]],
  ["async *post(text, /* a, b */ options = f(1, ')'),) {}", [2]],
  ["post(text = `${a}, b`, options = [1, 2]) {}", [2]],
  ["post(text, ...more) {}", []],
  ["post(text) { return arguments[1]; }", []],
  ["post: (function (text) {}).bind(null)", []],
  ["post: text => f(a)", []],
  ["post(text, { pinned = false } = {}, count) {}", ["to"]],
  ["post(e,{pinned:t,to:{id:n}},r){}", []],
  ["post(text, { pinned, ...others }, count) {}", []],
  ["post(text, { 'a-b': other }, count) {}", []],
  ["post(text, options, count) { if (options?.pinned) this.options = `${options.color}`; }", ["to"]],
  ["post(text, options, count) { const { to } = options; }", ["pinned"]],
  ["post(text, options, count) { if (options.pinned) this.all.push({ ...options }); }", []],
  ["post(text, options, count) { return options.pinned + options[text]; }", []],
  ['post(t,e,n){t.replace(/https?:\\/\\//,"");return e.to}', ["pinned"]],
  [`post(t,e,n){return/["/]/.test(t)?e.to:"none"}`, ["pinned"]],
  ["post(t,e,n){return t/e.to/n}", ["pinned"]],
  ["post(t,e,n){return this.all.map(e=>e.id)}", []],
])("%s ignores %j", (source, ignored) => {
  expect(ignoredBy(signatureOf(1, methodOf(source), undefined), ARGS)).toEqual(ignored);
});

test("the fields of an inner variable are not those of a parameter with its name", () => {
  for (const body of ["all.map(e=>e.id)", "all.map((e,t)=>e.id)", "{for(let e of all)e.id}"])
    expect(takes(signatureOf(1, methodOf(`post(e){${body}}`), undefined), "id")).toBe(false);
});

test.each([
  [
    "zod 4",
    z.tuple([z.string(), z.object({ to: z.array(z.object({ id: z.number() })).optional() }).default({})]),
  ],
  ["zod 3", z3.tuple([z3.string(), z3.object({ to: z3.object({ id: z3.number() }).nullable() }).optional()])],
])("a schema of %s decides which fields are taken, at any depth", (_, schema) => {
  const signature = signatureOf(1, methodOf("post(text, options, count) { this.last = options; }"), schema);
  expect(ignoredBy(signature, ARGS)).toEqual(["pinned", "to.name"]);
});

test("a recursive schema has a signature", () => {
  const tree = z.object({
    get children() {
      return z.array(tree);
    },
  });
  expect(takes(signatureOf(1, methodOf("post(tree) {}"), z.tuple([tree])), "children.children")).toBe(true);
});

test("a schema that cannot be read yet, or has very many paths, leaves the fields open", () => {
  const early = z.object({
    get later(): z.ZodString {
      throw new ReferenceError("Cannot access 'later' before initialization");
    },
  });
  const wide = (member: z.ZodType) =>
    z.object(Object.fromEntries([..."abcdefgh"].map((name) => [name, member])));
  for (const schema of [early, wide(wide(wide(z.string())))])
    expect(signatureOf(1, methodOf("post(tree) {}"), z.tuple([schema]))).toEqual([1, 1, "", [], []]);
});

test("malformed text is no signature", () => {
  for (const text of ["", "null", "[1]", '[1,1,"",[],7]']) expect(parseSignature(text)).toBeNull();
});
