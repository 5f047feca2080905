// Runs at the start of the theme's search worker. The theme makes each word of a query a prefix,
// which lunr does not stem, so "queries" would miss the "queri" of the index.

/**
 * @typedef {object} Lunr
 * @property {{prototype: {b: () => void}}} Builder
 * @property {new (word: string) => object} Token
 * @property {(token: object) => object} stemmer
 * @property {(token: object) => object | undefined} stopWordFilter
 */

addEventListener("message", ({ data: message }) => {
  /** @type {Lunr} */
  const lunr = Reflect.get(globalThis, "lunr");
  // The theme turns off the normalization by length, so that long reference sections always win.
  lunr.Builder.prototype.b = () => {};
  if (typeof message.data !== "string") return;
  /** @type {string[]} */
  const words = message.data.toLowerCase().match(/(?:\w|\.(?=\d))+/g) ?? [];
  const tokens = words.map((word) => new lunr.Token(word));
  message.data = tokens
    .filter(lunr.stopWordFilter)
    .map((token) => lunr.stemmer(token))
    .join(" ");
});
