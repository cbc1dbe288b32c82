/** The `syntax` of a descriptor as the `arguments` of COMMAND DOCS, from which redis-cli makes its hints. */
import { invariant } from "../../../core/assert.ts";
import { MapReply, type Reply, SetReply, Status } from "../../../core/reply.ts";
import { bulk } from "../values.ts";

interface Argument {
  readonly name: string;
  readonly type: "key" | "string" | "pure-token" | "oneof" | "block";
  readonly token?: string;
  readonly flags: readonly ("optional" | "multiple")[];
  readonly parts?: readonly Argument[];
}

const KEY = /^((new)?key\d?|source|destination)$/;

export function argumentsOf(syntax: string): readonly Reply[] {
  // `a b [a b ...]` is `a b`, once or more.
  const words =
    syntax.replace(/(?<![\w-])([\w -]+) \[\1 \.\.\.\]/g, "($1 ...)").match(/[[\]()|]|[^\s[\]()|]+/g) ?? [];
  const all = sequence(words);
  invariant(
    words.length === 0,
    `alternatives stand in brackets or parentheses, and these are in pairs: ${syntax}`,
  );
  return all.map(replyOf);
}

/** Takes words up to the end of an alternative. */
function sequence(words: string[]): Argument[] {
  const found: Argument[] = [];
  while (words.length > 0 && !["]", ")", "|", "..."].includes(words[0]!)) {
    const word = words.shift()!;
    if (word === "[" || word === "(") found.push(group(words, word === "["));
    else if (word === word.toUpperCase())
      found.push({ name: word.toLowerCase(), type: "pure-token", token: word, flags: [] });
    else found.push({ name: word, type: KEY.test(word) ? "key" : "string", flags: [] });
  }
  return found;
}

/** Takes words up to and including the closing bracket. */
function group(words: string[], isOptional: boolean): Argument {
  const alternatives: Argument[] = [];
  let end: string | undefined;
  do {
    alternatives.push(joined("block", sequence(words)));
    end = words.shift();
  } while (end === "|");
  const whole = joined("oneof", alternatives);
  const flags = new Set(whole.flags);
  if (isOptional) flags.add("optional");
  if (end === "...") {
    flags.add("multiple");
    words.shift();
  }
  return { ...whole, flags: [...flags] };
}

const joined = (type: "block" | "oneof", parts: readonly Argument[]): Argument =>
  parts.length === 1 ? parts[0]! : { name: parts.map(({ name }) => name).join("_"), type, flags: [], parts };

function replyOf({ name, type, token, flags, parts }: Argument): Reply {
  const pairs: [Reply, Reply][] = [
    [bulk("name"), bulk(name)],
    [bulk("type"), bulk(type)],
  ];
  if (type === "key") pairs.push([bulk("key_spec_index"), 0]);
  if (token !== undefined) pairs.push([bulk("token"), bulk(token)]);
  if (flags.length > 0) pairs.push([bulk("flags"), new SetReply(flags.map((flag) => new Status(flag)))]);
  if (parts !== undefined) pairs.push([bulk("arguments"), parts.map(replyOf)]);
  return new MapReply(pairs);
}
