/**
 * Tunes the search for questions in plain English. VitePress sends the functions of `miniSearch` to the browser as
 * text, so they can use nothing outside of their own bodies.
 */
import { KEYWORDS } from "./keywords.mjs";

/**
 * The terms of a text or a question. Both are reduced alike: filler words are dropped, and synonyms and inflections
 * become one term. Headings and questions also yield each pair of neighbours, so that "read replica" finds the section
 * of that name before those that merely have both words.
 */
function tokenize(text, field) {
  const FILLER = new Set(
    `a about an and another any are as at be been between but by can could did do does enable for from give gives
    got had happens has have how i if in into is it its just make may me mean means might much must my need needs of on one or other
    others our out should so some something take than that the their them then there they thing things this to too use
    uses using was we were what when where which while why will with work works would you your`.split(/\s+/),
  );
  /** Matches a verb whose particle follows within a few words, as in "bring a node back". */
  const phrasal = (verb, particle) => `(?:${verb})(?= (?:\\w+ ){0,3}${particle}\\b)`;
  /** For a word of the manual, what people say instead. The first row that matches wins. Groups must not capture. */
  const SYNONYMS = {
    "read replica": "read[- ]only (?:replica|node|server|cop(?:y|ie))s?",
    backup: "back up",
    rollback: "roll(?:ing)? back|downgrad(?:e|ing)",
    login: "log in|sign in|auth|authenticat(?:e|ion)",
    logout: "log out|sign out",
    failover: "fail over|takes? over",
    timeout: "times? out|timed out",
    blockchain: "block chains?",
    "multi-master": "(?:master|multi)[- ]master",
    "leader follower master-slave": "master[- ]slave",
    node: "servers?|machines?|hosts?|computers?|peers?",
    leader: "masters?|boss",
    follower: "slaves?|secondar(?:y|ies)",
    replica: "copies",
    database: "dbs?",
    crash: "die[sd]?|dying|dead|(?:go|goes|going|went|is|was|are) (?:down|offline)|outages?",
    recover: `recovery|reviv(?:e[sd]?|al)|rejoins?|(?:catch|catches|caught) up|${phrasal("brings?|brought", "back")}`,
    return: "(?:come|comes|came) back",
    retry: phrasal("sends?|sent|try|tries", "again"),
    restart: "reboot(?:s|ed|ing)?",
    elect: "elections?",
    detect: "detect(?:ion|ors?)|notices?",
    remove: `removal|decommission|${phrasal("takes?", "out")}`,
    replace: "swap",
    stale: "outdated|out of date",
    memory: "ram",
    damage: "corrupt(?:s|ed|ion)?",
    region: "data ?cent(?:er|re)s?",
    concurrent: "simultaneous(?:ly)?|concurrently|at the same time",
    majority: "more than half",
    duplicate: "twice",
    choose: "pick|choice",
    evict: "eviction|throws? (?:out|away)",
    expire: "expiry|expiration",
    limit: "max|maximum|largest|biggest|how (?:big|large|long|many|much)(?= (?:\\w+ ){0,2}(?:can|may)\\b)",
    "get started": "quick ?start|first steps|hello world|where (?:do i|to) (?:begin|start)",
    license: "licence|open source",
    "connection refused": "econnrefused|(?:unable to|cannot|can't|can’t) connect",
    "node.js version": "node(?:\\.?js)? version|version of node(?:\\.?js)?",
    check: "validat(?:e[sd]?|ing|ion)",
    macos: "mac|macbook|os ?x",
    lose: "lost|loss",
    write: "wrote|written",
    differ: "vs|versus|differences?|different",
    encrypt: "encryption",
    paginate: "paged|paging",
    tls: "ssl",
    kubernetes: "k8s",
  };
  const stem = (word) =>
    word
      .replace(/(?<=...)bility$/, "ble")
      .replace(/(?<=....)en(ce|cy)$/, "ent")
      .replace(/(?<=....)ically$/, "ic")
      .replace(/(?<=..)ie[sd]$/, "y")
      .replace(/(?<=..[^su])s$/, "")
      .replace(/(?<=...)(ing|ed|e|(?<=at)ion)$/, "")
      .replace(/(?<=..)([^ls])\1$/, "$1");

  const names = Object.keys(SYNONYMS);
  const anySynonym = new RegExp(`\\b(?:(${Object.values(SYNONYMS).join(")|(")}))\\b`, "g");
  const plain = text
    .toLowerCase()
    .replace(anySynonym, (_, ...groups) => names[groups.findIndex(Boolean)])
    .replace(/\bwhat['’]s\b/g, "what is")
    .replace(/\b(can|won)['’]t\b|n['’]t\b|['’](s|re|ve|ll)\b/g, "");
  const wordsOf = (phrase) =>
    (phrase.match(/[\p{L}\p{N}]+(-[\p{L}\p{N}]+)*/gu) ?? []).filter((word) => !FILLER.has(word));
  // A question for a definition yields one more term, which only the same question in a page matches.
  const DEFINITION =
    /(?:^\s*|\? )(?:what (?:is|are)|define|meaning of|what does(?=[^?]* mean)) ([^?.]+)(?=\?|$)/g;
  const definitions = [...plain.matchAll(DEFINITION)].map(
    ([, term]) => `?${wordsOf(term).map(stem).join(" ")}`,
  );
  const words = wordsOf(plain);
  const parts = words
    .flatMap((word) => word.split("-"))
    .filter((word) => !FILLER.has(word))
    .map(stem);
  // A name such as `no-leader` is found both whole and by its parts.
  const wholes = words.filter((word) => word.includes("-")).map(stem);
  const pairs = field === "text" ? [] : parts.slice(1).map((word, i) => `${parts[i]} ${word}`);
  // The last term of a question is the one being typed, which also matches as a prefix.
  return [...definitions, ...pairs, ...wholes, ...parts];
}

/**
 * A newcomer wants the guides before the course and the reference, all of them before the internals, and a page
 * before its sections. The course still wins questions of theory, whose words the guides hardly use.
 */
function boostDocument(id, term, { titles }) {
  // Most guides mention some limit, but one page lists them all.
  if (term === "limit" && id.includes("/reference/limits.")) return 3;
  if (/\/(internals\/|experiments\/|changelog|contents)/.test(id)) return 0.35;
  if (/\/reference\/(api|cli|commands|routes|performance)\b/.test(id)) return 0.55;
  return (/\/(course|reference)\//.test(id) ? 0.8 : 1) * (titles.length === 0 ? 1.3 : 1);
}

/** Source files, and overviews whose entries have pages of their own. */
const NOT_INDEXED = /^(source\/|reference\/(api|routes|cli)\.md)/;

/** The home page has its title and its first sentence in its front matter. */
const withHero = (html, { name, tagline }) => `<h1>${name}<a href="#VPContent"></a></h1>${tagline} ${html}`;

/** Begins each entry of the glossary with the questions that it answers: for its term, and for those in italics. */
const withQuestions = (html) =>
  html.replace(/(<h3[^>]*>(.*?)<a .*?<\/h3>)(.*?)(?=<h[23]|$)/gs, (_, heading, title, text) => {
    const others = [...text.matchAll(/<em>(.*?)<\/em>/g)].map(([, term]) => term);
    const terms = [...title.split(/, | and /), ...others];
    return `${heading}${terms.map((term) => `What is ${term.trim()}? `).join("")}${text}`;
  });

/** The HTML that is indexed: each of its headings becomes a result. */
function indexedHtml(source, env, md) {
  if (NOT_INDEXED.test(env.relativePath)) return "";
  let html = md.render(source.replace(/^```\w+/gm, "```"), env);
  if (env.relativePath === "index.md") html = withHero(html, env.frontmatter.hero);
  if (env.relativePath === "concepts/glossary.md") html = withQuestions(html);
  const keywords = KEYWORDS[env.relativePath.replace(/\.md$/, "")] ?? "";
  return html
    .replace("</h1>", `</h1>${keywords} `)
    .replace(/&#(?!39;|60;)\d+;|<br>/g, " ")
    // A row with an anchor, such as an error code, is a result of its own.
    .replace(/<td[^>]*><a id="([^"]+)"><\/a>(.*?)<\/td>/g, '<h3>$2<a href="#$1"></a></h3>');
}

export const search = {
  provider: "local",
  options: {
    detailedView: true,
    _render: indexedHtml,
    miniSearch: {
      options: { tokenize },
      searchOptions: {
        boost: { title: 2, titles: 1, text: 2 },
        // A definition comes first. The words of a pair have counted already.
        boostTerm: (term) => (term.startsWith("?") ? 4 : term.includes(" ") ? 0.4 : 1),
        // Long sections and titles lose less than by default.
        bm25: { k: 1.5, b: 0.5, d: 0.3 },
        boostDocument,
        fuzzy: (term) => (term.length > 5 && !/[ ?]/.test(term) ? 1 : false),
        prefix: (_term, index, terms) => index === terms.length - 1,
        weights: { fuzzy: 0.2, prefix: 0.2 },
      },
    },
  },
};
