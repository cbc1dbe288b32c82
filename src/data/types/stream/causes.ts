/** The commands by which changes of streams are reported: keyspace notifications follow from them. */
export const CAUSE = {
  add: 368,
  addAndTrim: 369,
  trim: 370,
  delete: 371,
  setId: 372,
  createGroup: 386,
  moveGroup: 387,
  destroyGroup: 388,
  createConsumer: 389,
  deleteConsumer: 390,
} as const;
