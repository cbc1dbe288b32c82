/** A list whose items hold its links. Unlike a `Set`, it allocates nothing as they come and go. */

export interface Linked<Item> {
  previous: Item | null;
  next: Item | null;
}

export class LinkedList<Item extends Linked<Item>> {
  first: Item | null = null;
  last: Item | null = null;
  size = 0;

  add(item: Item): void {
    item.previous = this.last;
    if (this.last === null) this.first = item;
    else this.last.next = item;
    this.last = item;
    this.size++;
  }

  /** False if the item is in no list. */
  delete(item: Item): boolean {
    const { previous, next } = item;
    if (previous !== null) previous.next = next;
    else if (this.first === item) this.first = next;
    else return false;
    if (next === null) this.last = previous;
    else next.previous = previous;
    item.previous = item.next = null;
    this.size--;
    return true;
  }
}
