/**
 * Lattices: data that replicas change independently and merge without conflicts. `lattice.ts` states their
 * laws.
 */
export * from "./amounts.ts";
export * from "./causal-context.ts";
export * from "./dot-store.ts";
export * from "./encoding.ts";
export * from "./hybrid-logical-clock.ts";
export * from "./lattice.ts";
export * from "./lww-element-set.ts";
export * from "./monotonic-register.ts";
export * from "./pointwise.ts";
export * from "./resettable-counter.ts";
