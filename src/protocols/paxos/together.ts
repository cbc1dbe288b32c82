/** Starts the work for all items; `done` hears whether all of it has succeeded, at once if there is none. */
export function together<T>(
  items: readonly T[],
  work: (item: T, done: (ok: boolean) => void) => void,
  done: (ok: boolean) => void,
): void {
  let open = items.length + 1;
  let allOk = true;
  const finished = (ok: boolean): void => {
    allOk &&= ok;
    if (--open === 0) done(allOk);
  };
  for (const item of items) work(item, finished);
  finished(true);
}
