/** `Promise.all` for callbacks: `done` learns whether the work succeeded for all items. */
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
