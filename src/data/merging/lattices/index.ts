/**
 * Lattices: data that replicas change independently and merge without conflicts. `core/lattices/lattice.ts`
 * states their laws.
 */
export * from "./amounts.ts";
export * from "../../../core/lattices/causal-context.ts";
export * from "./dot-store.ts";
export * from "../../../core/lattices/encoding.ts";
export * from "./hybrid-logical-clock.ts";
export * from "../../../core/lattices/lattice.ts";
export * from "./primitives.ts";
export * from "./resettable-counter.ts";
