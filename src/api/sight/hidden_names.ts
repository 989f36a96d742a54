/**
 * Removes the names of other apps from what a limited account reads. Leaders and nodes of any
 * version word messages without knowing their reader, and a message about one app can name another,
 * such as the owner of a port. So names are removed last, like secrets from a container's text.
 */
import { mapValues } from "../../base/records.ts";
import { HIDDEN } from "../../model/access/hidden_values.ts";

/** A name, a host or a path, without the punctuation after it. */
const WORD = /(?:(?<!\/)\/)?[\p{L}\p{N}_*](?:[\p{L}\p{N}_./-]*[\p{L}\p{N}_])?/gu;
/** Where a name ends in a derived one: `bank_db`, `bank/web`, `bank-db-1`, `db.1` and `db.NODE_ID`. */
const NAME_END = /[_/]|[.-](?=\d)|\.(?=[0-9a-z]{25})/g;
/** No name is longer, so a long word needs few look-ups. */
const MAX_NAME_CHARS = 512;
/** These fields have what people have written for their own app. Clients send it back as it is. */
const DOCUMENTS = new Set([
  ..."Spec PreviousSpec Deployed Labels ContainerLabels".split(" "),
  ..."File Project Overrides Folder Protection Output RootCA RootCert TLSInfo".split(" "),
]);
/** A single word in such a field is one of fleet's own, even if an app is called `backup` too. */
const CHOICE = /(Kind|Type|State|Result|Step|Phase|Mode|Action|Role|Rules|Cause|Goal|Outcome)$/;

type Names = readonly (string | undefined)[];

const wordsIn = (json: string): Set<string> => new Set(json.replace(/\\./g, " ").match(WORD));

export class HiddenNames {
  readonly #visible: ReadonlySet<string>;
  readonly #hidden: ReadonlySet<string>;
  /** The hidden names that are no single word, such as paths with spaces. The longest come first. */
  readonly #phrases: readonly string[];
  readonly #known: unknown;
  #knownWords: ReadonlySet<string> | undefined;

  /** @param names.known values whose words the person knows anyway */
  constructor({ all, visible, known }: { all: Names; visible: Names; known: unknown }) {
    const spellings = (names: Names) =>
      names.flatMap((name) => name && name !== "/" ? [name, name.toLowerCase()] : []);
    this.#visible = new Set(spellings(visible));
    this.#hidden = new Set(spellings(all)).difference(this.#visible);
    this.#phrases = [...this.#hidden].filter((name) => name.match(WORD)?.[0] !== name)
      .sort((a, b) => b.length - a.length);
    this.#known = known;
  }

  /** Returns `value` itself if it has no hidden name. The words of `request` stay. */
  removedFrom<T>(value: T, request = ""): T {
    let typed: ReadonlySet<string> | undefined;
    const isKnown = (word: string) => {
      this.#knownWords ??= wordsIn(JSON.stringify(this.#known));
      return this.#knownWords.has(word) || (typed ??= wordsIn(request)).has(word);
    };
    const clean = (text: string) =>
      this.#phrases.reduce((rest, phrase) => rest.replaceAll(phrase, HIDDEN), text)
        .replace(WORD, (word) => this.#isHidden(word) && !isKnown(word) ? HIDDEN : word);
    return withTexts(value, "", clean) as T;
  }

  /** The longest name at the word's beginning decides: `shop_eu_db` is not of the stack `shop`. */
  #isHidden(word: string): boolean {
    const ends = [...word.slice(0, MAX_NAME_CHARS).matchAll(NAME_END)].map(({ index }) => index);
    for (const end of [word.length, ...ends.reverse()]) {
      const name = word.slice(0, end);
      if (this.#visible.has(name)) return false;
      if (this.#hidden.has(name)) return true;
    }
    return false;
  }
}

/** Changes the texts in a JSON value, and copies only the parts in which a text has changed. */
function withTexts(value: unknown, field: string, change: (text: string) => string): unknown {
  if (DOCUMENTS.has(field)) return value;
  if (typeof value === "string") {
    return CHOICE.test(field) && /^[a-z.-]*$/.test(value) ? value : change(value);
  }
  if (typeof value !== "object" || value === null) return value;
  const changed = Array.isArray(value)
    ? value.map((item) => withTexts(item, field, change))
    : mapValues(value as Record<string, unknown>, (item, name) => withTexts(item, name, change));
  const before = Object.values(value);
  return Object.values(changed).every((item, i) => item === before[i]) ? value : changed;
}
