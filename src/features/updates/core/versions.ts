/** Which tags are newer versions, and which steps are major. */
import type { ImageConfig } from "../../../model/remote_image.ts";
import type { Content } from "../model/tag.ts";

/** Numbers, then a variant such as `-alpine`. Alpine's `-r1` and LinuxServer's `-ls123` count builds. */
const VERSION = /^v?(\d{1,14}(?:\.\d{1,14}){0,4})(?:-r(\d{1,9}))?(-[\w.-]*?)??(?:-ls(\d{1,9}))?$/;
/** These databases change their files with the second number, too. */
const TWO_NUMBERS = ["mariadb", "mysql", "mongo"];
const LABEL = "org.opencontainers.image.";

interface Version {
  readonly numbers: readonly number[];
  /** Only tags of the same form are compared. */
  readonly form: string;
}

function versionOf(tag: string): Version | undefined {
  const [, dotted, release, variant = "", build] = VERSION.exec(tag) ?? [];
  if (dotted === undefined) return undefined;
  const own = dotted.split(".");
  return {
    numbers: [...own, ...[release, build].filter(Boolean)].map(Number),
    form: `${own.length} ${Boolean(release)} ${variant} ${Boolean(build)}`,
  };
}

export const isVersion = (tag: string): boolean => versionOf(tag) !== undefined;

const compare = (a: Version, b: Version): number =>
  a.numbers.map((number, i) => number - b.numbers[i]!).find(Boolean) ?? 0;

function majorOf(program: string, [first, second]: readonly number[]): string {
  const hasTwo = first === 0 || TWO_NUMBERS.includes(program) ||
    (program === "postgres" && first! < 10);
  return hasTwo && second !== undefined ? `${first}.${second}` : `${first}`;
}

const programOf = (repository: string): string => repository.split("/").at(-1)!;

/** The newest tag of the same major version as `tag`, and the newest of a later one. */
export function newerTags(
  repository: string,
  tag: string,
  all: readonly string[],
): { Tag: string; IsMajor: boolean }[] {
  const own = versionOf(tag);
  if (!own) return [];
  const major = ({ numbers }: Version) => majorOf(programOf(repository), numbers);
  // A much longer first number is a date or a commit, such as alpine:20250108 beside alpine:3.
  const digits = ({ numbers }: Version) => String(numbers[0]).length;
  const isLike = (other: string) => +(other.startsWith("v") === tag.startsWith("v"));
  const newer = all.flatMap((Tag) => {
    const version = versionOf(Tag);
    const fits = version?.form === own.form && digits(version) <= digits(own) + 1;
    return fits && compare(version, own) > 0 ? [{ Tag, version }] : [];
  }).sort((a, b) => compare(b.version, a.version) || isLike(b.Tag) - isLike(a.Tag));
  return [false, true].flatMap((IsMajor) => {
    const found = newer.find(({ version }) => (major(version) !== major(own)) === IsMajor);
    return found ? [{ Tag: found.Tag, IsMajor }] : [];
  });
}

/** The version that an image tells. A database counts first, also in an image that builds on it. */
export function versionIn(repository: string, { config }: ImageConfig): Content {
  const own = programOf(repository);
  const { Env = [], Labels = {} } = config ?? {};
  const variable = (name: string) =>
    Env.find((entry) => entry.startsWith(`${name}=`))?.slice(name.length + 1);
  const named = (program: string) =>
    variable(`${program.toUpperCase().replace(/\W/g, "_")}_VERSION`);
  // Images inherit the labels of their base image, and Ubuntu sets some.
  const isInherited = own !== "ubuntu" &&
    ["ref.name", "title"].some((key) => Labels[LABEL + key] === "ubuntu");
  const told: readonly (readonly [string, string | undefined])[] = [
    ["postgres", variable("PG_MAJOR") && (variable("PG_VERSION") ?? variable("PG_MAJOR"))],
    ...[...TWO_NUMBERS, own].map((program) => [program, named(program)] as const),
    [own, isInherited ? undefined : Labels[`${LABEL}version`]],
  ];
  for (const [program, text = ""] of told) {
    // Debian's versions can begin with an epoch, such as `1:`.
    const Version = /^(?:\d:|v)?(\d{1,4}(?:\.\d{1,9}){0,3})(?:$|[-+~.])/.exec(text)?.[1];
    if (Version) return { Version, Major: majorOf(program, Version.split(".").map(Number)) };
  }
  return {};
}
