/** Lua's `math` library. */
import { frexp, isNegative, ldexp } from "../runtime/double-bits.ts";
import {
  acos,
  asin,
  atan,
  atan2,
  cos,
  cosh,
  exp,
  log,
  log10,
  pow,
  sin,
  sinh,
  tan,
  tanh,
} from "../runtime/elementary.ts";
import { charge, perRun, vm } from "../runtime/state.ts";
import { type LuaFunction, type Value, fail } from "../runtime/table.ts";
import { NOTHING } from "../runtime/values.ts";
import { badArgument, checkInt, checkNumber, type Library } from "./arguments.ts";

const RADIANS_PER_DEGREE = Math.PI / 180;
const LARGEST_DRAW = 0x7fff_ffff;

/** Redis draws from POSIX's `lrand48`. */
const seeded = (seed: number): bigint => (BigInt(seed >>> 0) << 16n) | 0x330en;
const generator = perRun(() => ({ state: seeded(vm.options!.seed ?? 0x1234abcd) }));

function random(...args: Value[]): number {
  charge(15);
  const source = generator();
  source.state = BigInt.asUintN(48, source.state * 0x5deece66dn + 0xbn);
  const fraction = (Number(source.state >> 17n) % LARGEST_DRAW) / LARGEST_DRAW;
  if (args.length === 0) return fraction;
  if (args.length > 2) fail("wrong number of arguments");
  const low = args.length === 2 ? checkInt(args, 0) : 1;
  const high = checkInt(args, args.length - 1);
  if (low > high) badArgument(args.length - 1, "interval is empty");
  return Math.floor(fraction * (high - low + 1)) + low;
}

function unary(compute: (x: number) => number | number[]): LuaFunction {
  return (...args) => compute(checkNumber(args, 0));
}

/** Lua as GCC compiles it checks the second argument first. */
function binary(compute: (x: number, y: number) => number, checkSecond = checkNumber): LuaFunction {
  return (...args) => {
    const y = checkSecond(args, 1);
    return compute(checkNumber(args, 0), y);
  };
}

function extreme(sign: number): LuaFunction {
  return (...args) => {
    let best = checkNumber(args, 0);
    for (let i = 1; i < args.length; i++) {
      const x = checkNumber(args, i);
      if (sign * x > sign * best) best = x;
    }
    return best;
  };
}

const fmod = binary((x, y) => {
  // The processor takes time for each bit of the quotient.
  if (Math.abs(x / y) > 1e18) charge(200);
  return x % y;
});
const UNARY = { acos, asin, atan, cos, cosh, exp, frexp, log, log10, sin, sinh, tan, tanh };

export const MATH: Library = {
  ...Object.fromEntries(Object.entries(UNARY).map(([name, compute]) => [name, unary(compute)])),
  pi: Math.PI,
  huge: Infinity,
  abs: unary(Math.abs),
  ceil: unary(Math.ceil),
  floor: unary(Math.floor),
  sqrt: unary(Math.sqrt),
  deg: unary((x) => x / RADIANS_PER_DEGREE),
  rad: unary((x) => x * RADIANS_PER_DEGREE),
  modf: unary((x) => [Math.trunc(x), x === Math.trunc(x) ? (isNegative(x) ? -0 : 0) : x % 1]),
  atan2: binary(atan2),
  pow: binary(pow),
  ldexp: binary(ldexp, checkInt),
  fmod,
  mod: fmod,
  max: extreme(1),
  min: extreme(-1),
  random,
  randomseed(...args) {
    charge(15);
    generator().state = seeded(checkInt(args, 0));
    return NOTHING;
  },
};
