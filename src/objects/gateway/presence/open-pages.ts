/** Tells operators which pages show a view of an object at this gateway, whether or not they are present in it. */
import { MAX_LISTED_VISITORS, type VisitorsAnswer } from "../../../api/objects/visitors.ts";

export type OpenPage = VisitorsAnswer["visitors"][number];

export class OpenPages {
  /** By object, a page for each of its open views. */
  readonly #views = new Map<string, Set<OpenPage>>();

  /** Returns the function to call, once, when that view ends. */
  add(object: string, page: OpenPage): () => void {
    const views = this.#views.get(object) ?? new Set();
    this.#views.set(object, views.add(page));
    return () => {
      views.delete(page);
      if (views.size === 0) this.#views.delete(object);
    };
  }

  of(object: string): Pick<VisitorsAnswer, "count" | "visitors"> {
    const pages = new Map<string, OpenPage>();
    for (const page of this.#views.get(object) ?? []) if (!pages.has(page.key)) pages.set(page.key, page);
    return { count: pages.size, visitors: [...pages.values()].slice(0, MAX_LISTED_VISITORS) };
  }
}
