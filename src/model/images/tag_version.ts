/**
 * Parses the version in an image's tag, such as `17.2-alpine3.20` or `v2.0.0-rc1`, and compares two
 * versions. Tags follow no standard, so the patterns describe what well-known publishers write.
 */

export interface TagVersion {
  /** The dotted numbers, such as 17 and 2 in `17.2-alpine3.20`. */
  readonly numbers: readonly number[];
  /** The rank of a pre-release such as `-rc2`. A release has `Infinity`. */
  readonly stage: number;
  /** Counters of builds: `-r1`, `-ls123`, `ubu2404`, `-20250108`. */
  readonly builds: readonly number[];
  /** The versions of other programs in the tag, without their first number: 20 in `alpine3.20`. */
  readonly parts: readonly number[];
  /**
   * The tag's text without all these numbers, such as ` -alpine3.#`. Only tags of the same form are
   * compared, so an update never changes the variant.
   */
  readonly form: string;
}

/** MinIO writes `2025-04-22T22-12-26Z`. */
const TIME = /20\d\d-\d\d-\d\d(?:T\d\d-\d\d-\d\dZ)?/;
const DOTTED = String.raw`\d{1,14}(?:\.\d{1,14}){1,5}`;
const DATE = String.raw`20\d\d[01]\d[0-3]\d{1,7}`;
/**
 * Finds a version after words such as `version-` or `RELEASE.`, but not the number in `pr-123`. The
 * groups are the prefix, the version and the rest.
 */
const AFTER_WORDS = new RegExp(
  `^((?:[a-z][a-z\\d]*[-_.])*?)v?(${DOTTED}|${DATE})(?!\\d)(.*)$`,
  "i",
);
/** Finds a version at the start or right after letters, as in `16` or `pg16`; not in `arm64`. */
const AFTER_LETTERS = new RegExp(
  `^(?!arm|amd|x86)(?:v|([a-z]*))(${DOTTED}|\\d{1,6})(?!\\d)(.*)$`,
  "i",
);
const COMMIT = /^(?:\w+-)?(?=\d*[a-f])[\da-f]{7,64}(?:-|$)/;
const STAGES = ["dev", "a", "alpha", "b", "beta", "pre", "rc"];
const STAGE = /^(?:[-.]?(dev|alpha|beta|pre|rc)[-.]?(\d{0,6})|([ab])(\d{1,6}))(?=-|$)/i;
/**
 * Finds what counts or names a build: a number right after the version (`-2`, `ubu2404`), a
 * revision (`-r1`), LinuxServer's build (`-ls123`), or a commit or a date.
 */
const BUILD =
  /(^[a-z]+|^[-_](?=\d{1,6}(?:-|$))|-r|-ls)(\d{1,9})(?=[-_]|$)|-g?([\da-f]{7,40})(?=-|$)/g;

/** Undefined for a tag without a version, such as `latest` or a commit. */
export function tagVersion(tag: string): TagVersion | undefined {
  const text = tag.replace(TIME, (time) => time.replace("Z", "").replace(/\D/g, "."));
  const match = AFTER_WORDS.exec(text) ?? AFTER_LETTERS.exec(text);
  const [, prefix = "", dotted, suffix = ""] = match ?? [];
  if (dotted === undefined) return undefined;
  if (!dotted.includes(".") && COMMIT.test(text)) return undefined;
  const { stage, rest } = parseStage(suffix);
  const { builds, parts, variant } = parseVariant(rest);
  const numbers = dotted.split(".").map(Number);
  return { numbers, stage, builds, parts, form: `${prefix} ${variant}` };
}

/** Takes a pre-release such as `-rc2` or `b3` from the start of the text after the version. */
function parseStage(suffix: string): { stage: number; rest: string } {
  const match = STAGE.exec(suffix);
  if (!match) return { stage: Infinity, rest: suffix };
  const [preRelease, word, wordCount, letter, letterCount] = match;
  const rank = STAGES.indexOf((word ?? letter ?? "").toLowerCase());
  return {
    stage: rank * 1e6 + Number(wordCount ?? letterCount),
    rest: suffix.slice(preRelease.length),
  };
}

/** Takes the numbers out of a variant: `-alpine3.20-r1` becomes `-alpine3.#-r#`. */
function parseVariant(text: string): { builds: number[]; parts: number[]; variant: string } {
  const builds: number[] = [];
  const withoutBuilds = text.replace(BUILD, (_, mark = "-", counter?: string, commit = "") => {
    // A date has an order, but a commit has none.
    const date = new RegExp(`^${DATE}$`).test(commit) ? commit : 0;
    builds.push(Number(counter ?? date));
    return `${mark}#`;
  });
  const parts: number[] = [];
  const variant = withoutBuilds.replace(/(?<=\d)\.(\d+)/g, (_, part: string) => {
    parts.push(Number(part));
    return ".#";
  });
  return { builds, parts, variant };
}

/** The first difference between two lists of numbers, up to the end of the shorter list. */
export function compareNumbers(a: readonly number[], b: readonly number[]): number {
  const differences = a.slice(0, b.length).map((number, i) => number - b[i]!);
  return differences.find(Boolean) ?? 0;
}

/**
 * Negative if `a` is older. `16` and `16.4` are equal, because `16` always names the newest 16.x.
 */
export function compareVersions(a: TagVersion, b: TagVersion): number {
  const byNumbers = compareNumbers(a.numbers, b.numbers);
  if (byNumbers !== 0) return byNumbers;
  if (a.stage !== b.stage) return a.stage - b.stage;
  return compareNumbers(a.builds, b.builds);
}

/** Whether a version is a date, such as `2026.12.1` or `20250108`. `2022` alone names a product. */
export const isDated = ([first = 0, second]: readonly number[]): boolean =>
  first >= 20_000_000 || (first >= 2000 && first < 2100 && second !== undefined);
