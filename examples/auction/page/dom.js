export const byId = (id) => document.getElementById(id);

export const pause = (milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds));

/** Leaves the same text alone, or screen readers would say it again. */
export function show(target, text, className = "") {
  if (target.textContent !== text) target.textContent = text;
  target.className = className;
}

/** A row of a list, with text on the left and an amount on the right. */
export function row(text, amount, className) {
  const [item, price] = [document.createElement("li"), document.createElement("b")];
  price.append(`€${amount}`);
  item.append(text, price);
  item.className = className;
  return item;
}
