/**
 * An object keeps the outcome of a visit's join until its leave. So it can tell after any time whether the
 * leave is still owed (../gateway/presence/SPEC.md, "Visits").
 */

/** Begins the origins of visits with both calls. Those of the role `call` begin with a user's name instead. */
export const PAIRED_VISIT = "/visit.";

/** Begins the origins of the calls that pages make. An operator's call may name a visitor too. */
export const PAGE_ORIGIN = "page:";

/** The argument of such a call is Kvorum's, and its method need not take it. */
export const isVisit = (origin: string): boolean =>
  origin.startsWith(PAIRED_VISIT) || origin.startsWith("visit.");

export const isPairedJoin = (origin: string, sequence: number): boolean =>
  sequence === 1 && origin.startsWith(PAIRED_VISIT);

/** The method of the join that stands in where a class has only a leave. It is recorded, and runs no code. */
export const EMPTY_JOIN = "";

export const isEmptyJoin = (method: string, origin: string, sequence: number): boolean =>
  method === EMPTY_JOIN && isPairedJoin(origin, sequence);

/** Whether this is the leave of a visit, with or without a join. */
export const isLeave = (origin: string, sequence: number): boolean => sequence === 2 && isVisit(origin);

export const isPairedLeave = (origin: string, sequence: number): boolean =>
  sequence === 2 && origin.startsWith(PAIRED_VISIT);

/** The error of such a join after its leave, or if it has not run and is too old to; and of a leave without a join. */
export const VISIT_OVER = { code: "fenced", message: "The visit has left, or is too old to join." } as const;
