/**
 * Tunes the search for questions in plain English. VitePress sends the functions of `miniSearch` to the browser as
 * text, so they can use nothing outside of their own bodies.
 */

/** Keeps "back up" and "log in" together, and indexes `no-leader` or "master slave" both whole and by its parts. */
function tokenize(text) {
  const joined = text
    .replace(/\b(back up|roll back|log in|log out|fail over|time out|block chains?)\b/gi, (pair) =>
      pair.replace(" ", ""),
    )
    .replace(/\b(master|multi) (master|slave)\b/gi, "$1-$2");
  const words = joined.match(/[\p{L}\p{N}]+(-[\p{L}\p{N}]+)*/gu) ?? [];
  return words.flatMap((word) => (word.includes("-") ? [...word.split("-"), word] : word));
}

/** Drops filler words, and reduces synonyms and inflections to one term. */
function processTerm(word) {
  const FILLER = /^(an?|and|are|be|for|from|i|if|in|is|it|my|of|on|or|that|the|there|to|with|you|your)$/;
  const QUESTION = /^(can|do|does|enable|happens|how|make|should|use|what|when|where|which|why|will|works?)$/;
  const VAGUE =
    /^(about|as|at|but|by|did|has|have|its|just|me|means?|needs?|so|they|things?|this|was|we|were)$/;
  const term = word.toLowerCase();
  if ([FILLER, QUESTION, VAGUE].some((words) => words.test(term))) return null;
  return term
    .replace(/^(expiry|expiration)$/, "expire")
    .replace(/^(auth|authenticate|authentication)$/, "login")
    .replace(/^(maximum|largest)$/, "limit")
    .replace(/^(lost|loss)$/, "lose")
    .replace(/^(wrote|written)$/, "write")
    .replace(/^(vs|versus|differences?|different)$/, "differ")
    .replace(/(?<=...)bility$/, "ble")
    .replace(/(?<=....)en(ce|cy)$/, "ent")
    .replace(/^encryption$/, "encrypt")
    .replace(/^(paged|paging)$/, "paginate")
    .replace(/^ssl$/, "tls")
    .replace(/^k8s$/, "kubernetes")
    .replace(/(?<=..)ie[sd]$/, "y")
    .replace(/(?<=..[^su])s$/, "")
    .replace(/(?<=...)(ing|ed|e|(?<=at)ion)$/, "")
    .replace(/(?<=..)([^ls])\1$/, "$1");
}

/**
 * A newcomer wants the guides before the course and the reference, all of them before the internals, and a page
 * before its sections. The course still wins questions of theory, whose words the guides hardly use.
 */
function boostDocument(id, _term, { titles }) {
  if (/\/(internals\/|experiments\/|changelog)/.test(id)) return 0.35;
  if (/\/reference\/(api|routes|performance)\b/.test(id)) return 0.55;
  return (/\/(course|reference)\//.test(id) ? 0.8 : 1) * (titles.length === 0 ? 1.3 : 1);
}

/** Source files, and overviews whose entries have pages of their own. */
const NOT_INDEXED = /^(source\/|(contents|index|reference\/(api|routes|cli))\.md)/;

/** The HTML that is indexed: each of its headings becomes a result. */
function indexedHtml(source, env, md) {
  if (NOT_INDEXED.test(env.relativePath)) return "";
  const html = md.render(source.replace(/^```\w+/gm, "```"), env);
  return (
    html
      .replace(/&#(?!39;|60;)\d+;|<br>/g, " ")
      // A row with an anchor, such as an error code, is a result of its own.
      .replace(/<td[^>]*><a id="([^"]+)"><\/a>(.*?)<\/td>/g, '<h3>$2<a href="#$1"></a></h3>')
  );
}

export const search = {
  provider: "local",
  options: {
    detailedView: true,
    _render: indexedHtml,
    miniSearch: {
      options: { processTerm, tokenize },
      searchOptions: {
        boost: { title: 2.5, titles: 0.7, text: 2 },
        // Long sections and titles lose less than by default.
        bm25: { k: 1.5, b: 0.3, d: 0.3 },
        boostDocument,
        fuzzy: (term) => (term.length > 5 ? 1 : false),
        prefix: (_term, index, terms) => index === terms.length - 1,
        weights: { fuzzy: 0.2, prefix: 0.2 },
      },
    },
  },
};
