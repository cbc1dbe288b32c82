/** `kvorum/testing`: runs an application's tests against a simulated cluster. */
export type { FaultKind } from "../sim/application/fault-kinds.ts";
export type { Delivery, SimulatedVisitor, VisitOptions } from "../sim/application/visitor-types.ts";
export { SimulationError } from "../sim/testing/simulation-error.ts";
export { simulate } from "../sim/testing/simulate.ts";
export type { Run, SimulatedProcess, SimulateOptions, Simulation } from "../sim/testing/types.ts";
