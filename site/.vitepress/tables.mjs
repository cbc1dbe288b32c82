/** Labels the cells of tables that are too wide for a phone, where theme/style.css shows each row as a list. */

const PHONE_PX = 342;
const CHARACTER_PX = 7.6;
const PADDING_PX = 17;

const textOf = ({ children }) =>
  children.map(({ type, content }) => (type === "html_inline" ? " " : content)).join("");

/** Lines break after spaces and hyphens. */
const leastWidthOf = (text) =>
  PADDING_PX + CHARACTER_PX * Math.max(...text.split(/ |(?<=-)/).map((word) => word.length));

/** `rows` begins with the head. A cell is its opening token and its text. */
function labelIfWide([head, ...body]) {
  const widths = head.map((_, at) => Math.max(...[head, ...body].map((row) => leastWidthOf(row[at].text))));
  if (widths.reduce((sum, width) => sum + width) <= PHONE_PX) return;
  for (const row of body)
    for (const [at, { token }] of row.entries()) token.attrSet("data-label", head[at].text);
}

/** A core rule of markdown-it. */
export function labelWideTables({ tokens }) {
  let rows = [];
  for (const [index, token] of tokens.entries()) {
    if (token.type === "table_open") rows = [];
    else if (token.type === "tr_open") rows.push([]);
    else if (/^t[hd]_open$/.test(token.type)) rows.at(-1).push({ token, text: textOf(tokens[index + 1]) });
    else if (token.type === "table_close") labelIfWide(rows);
  }
}
