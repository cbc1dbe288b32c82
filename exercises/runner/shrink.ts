import type { Item, Plan } from "./plan.ts";

/** Leaves out and weakens the items of a plan, for as long as it still fails. */
export function shrink(plan: Plan, fails: (plan: Plan) => boolean): Plan {
  let least = plan;
  const replace = (at: number, count: number, ...items: Item[]): boolean => {
    const smaller = { ...least, items: least.items.toSpliced(at, count, ...items) };
    if (fails(smaller)) least = smaller;
    return least === smaller;
  };
  for (let count = Math.ceil(plan.items.length / 2); count > 0; count >>= 1)
    for (let at = least.items.length - count; at >= 0; at -= count) replace(at, count);
  for (const [at, item] of least.items.entries()) weaker(item).some((other) => replace(at, 1, other));
  return least === plan ? plan : shrink(least, fails);
}

function weaker(item: Item): Item[] {
  const items: Item[] = [];
  if ("lasts" in item && item.kind !== "hold" && item.lasts > 1 && item.lasts < Infinity) {
    const half = item.lasts >> 1;
    items.push({ ...item, lasts: half }, { ...item, at: item.at + half, lasts: item.lasts - half });
  }
  if ("from" in item)
    for (const end of ["from", "to"] as const)
      for (const at of item[end].keys()) items.push({ ...item, [end]: item[end].toSpliced(at, 1) });
  if (item.kind === "turn") {
    for (const at of item.restarts.keys()) items.push({ ...item, restarts: item.restarts.toSpliced(at, 1) });
    if (item.isPaired) items.push({ ...item, isPaired: false });
    for (const at of item.replays.keys()) items.push({ ...item, replays: item.replays.toSpliced(at, 1) });
  }
  if (item.kind === "exchange" && item.isAnswered) items.push({ ...item, isAnswered: false });
  if (item.kind === "change")
    for (const [at, lag] of item.lags.entries())
      if (lag > 0) items.push({ ...item, lags: item.lags.with(at, 0) });
  if (item.kind === "failover") {
    if (item.requests > 0) items.push({ ...item, requests: item.requests - 1 });
    if (item.unreached.length > 0) items.push({ ...item, unreached: [] });
    if (item.cutOffWith.length > 0) items.push({ ...item, cutOffWith: [] });
    if (item.crashes !== "none") items.push({ ...item, crashes: "none" });
    if (item.replays) items.push({ ...item, replays: false });
    if (item.ends !== 0) items.push({ ...item, ends: 0 });
  }
  return items;
}
