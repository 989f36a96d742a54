/**
 * Chooses the tags that are newer versions of a running tag. A parsed tag such as
 * `17.2-rc1-alpine3.20` has `numbers` (17, 2), a `stage` (the rank of `rc1`), `parts` (the 20 of
 * its variant), and a `form` (the remaining text).
 */
import {
  compareNumbers,
  compareVersions,
  isDated,
  type TagVersion,
  tagVersion,
} from "@/src/model/images/tag_version.ts";
import { majorOf, programOf } from "./major_versions.ts";

/** The lists are short, because learning a candidate's build date can cost a pull. */
const MAX_CANDIDATES = { minor: 3, major: 10 };

export const isVersion = (tag: string): boolean => tagVersion(tag) !== undefined;

/**
 * The tags that may follow `tag`, best first. `minor` has the newest tags of its own major version.
 * `major` has the newest tag of each later major version, beginning with the next one, because apps
 * such as Nextcloud cannot skip one.
 */
export function candidates(
  repository: string,
  tag: string,
  allTags: readonly string[],
): Record<"minor" | "major", string[]> {
  const running = parseTag(tag);
  if (!running) return { minor: [], major: [] };
  const program = programOf(repository);
  const newer = allTags.map(parseTag)
    .filter((parsed) => parsed !== undefined)
    .filter((parsed) => mayFollow(program, running, parsed))
    .sort((a, b) => bestFirst(running, a, b));
  const byMajor = Map.groupBy(newer, (candidate) => seriesOf(program, candidate));
  const minor = byMajor.get(seriesOf(program, running)) ?? [];
  byMajor.delete(seriesOf(program, running));
  const major = [...byMajor.values()].map(([best]) => best!).sort(compareVersions);
  return {
    minor: minor.slice(0, MAX_CANDIDATES.minor).map((candidate) => candidate.tag),
    major: major.slice(0, MAX_CANDIDATES.major).map((candidate) => candidate.tag),
  };
}

type ParsedTag = TagVersion & { readonly tag: string };

/** Undefined for a tag without a version, such as `latest`. */
function parseTag(tag: string): ParsedTag | undefined {
  const version = tagVersion(tag);
  return version && { ...version, tag };
}

/** A release ranks above all its pre-releases, so its stage is Infinity. */
const isRelease = ({ stage }: TagVersion): boolean => stage === Infinity;

/** The major version. Dates have none, so they all form one series. */
const seriesOf = (program: string, { numbers }: TagVersion): string =>
  isDated(numbers) ? "dated" : majorOf(program, numbers);

const firstNumberDigits = ({ numbers }: TagVersion): number => String(numbers[0]).length;

/** For example 1 for `16` and `16.4`. */
const lengthDifference = (a: TagVersion, b: TagVersion): number =>
  Math.abs(a.numbers.length - b.numbers.length);

/** Whether `other` is a newer version of the same variant, such as `-alpine`, as `running`. */
function mayFollow(program: string, running: TagVersion, other: TagVersion): boolean {
  if (other.form !== running.form) return false;
  // A much longer first number is a date or a commit, such as alpine:20250108 beside alpine:3.
  if (firstNumberDigits(other) > firstNumberDigits(running) + 1) return false;
  if (isRelease(running) && !isRelease(other)) return false;
  if (compareVersions(other, running) <= 0) return false;
  // The variant must not get older, as from `alpine3.20` to `alpine3.19`.
  if (compareNumbers(other.parts, running.parts) < 0) return false;
  if (lengthDifference(other, running) === 0) return true;
  // A major version may bring another count of numbers, as Jellyfin's 12.0 after 10.11.11.
  return seriesOf(program, other) !== seriesOf(program, running) &&
    Math.min(other.numbers.length, running.numbers.length) > 1;
}

/**
 * Prefers as many numbers as the running tag, then the newest version, then the closest variant.
 */
function bestFirst(running: ParsedTag, a: ParsedTag, b: ParsedTag): number {
  const hasSameParts = ({ parts }: ParsedTag) => Number(compareNumbers(parts, running.parts) === 0);
  const hasSamePrefix = ({ tag }: ParsedTag) =>
    Number(tag.startsWith("v") === running.tag.startsWith("v"));
  return lengthDifference(a, running) - lengthDifference(b, running) ||
    compareVersions(b, a) ||
    hasSameParts(b) - hasSameParts(a) ||
    compareNumbers(a.parts, b.parts) ||
    hasSamePrefix(b) - hasSamePrefix(a);
}
