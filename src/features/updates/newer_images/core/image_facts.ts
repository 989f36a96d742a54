/** Reads the program's version and the build date from an image's configuration. */
import type { ImageConfig } from "@/src/model/images/remote_image.ts";
import type { Content } from "../model/tag.ts";
import { majorOf, programOf, TWO_NUMBER_MAJORS } from "./major_versions.ts";

const OCI_LABEL_PREFIX = "org.opencontainers.image.";
/**
 * How much earlier than the running image a newer version may have been built. An old branch still
 * gets fixes after the next one has come out.
 */
const MAX_OLDER_MS = 90 * 86_400_000;

/**
 * The version in an image's environment or labels. A database's version counts first, also in an
 * image that builds on the database's image.
 */
export function versionIn(repository: string, { config }: ImageConfig): Content {
  const ownProgram = programOf(repository);
  const { Env = [], Labels = {} } = config ?? {};
  const variable = (name: string) =>
    Env.find((entry) => entry.startsWith(`${name}=`))?.slice(name.length + 1);
  const versionVariable = (program: string) =>
    variable(`${program.toUpperCase().replace(/\W/g, "_")}_VERSION`);
  // Images inherit the labels of their base image, and Ubuntu sets some.
  const isInherited = ownProgram !== "ubuntu" &&
    ["ref.name", "title"].some((key) => Labels[OCI_LABEL_PREFIX + key] === "ubuntu");
  // Pairs of a program and the text that may hold its version. The first readable text wins.
  const sources: readonly (readonly [string, string | undefined])[] = [
    ["postgres", variable("PG_MAJOR") && (variable("PG_VERSION") ?? variable("PG_MAJOR"))],
    ...[...TWO_NUMBER_MAJORS, ownProgram].map((program) =>
      [program, versionVariable(program)] as const
    ),
    [ownProgram, isInherited ? undefined : Labels[`${OCI_LABEL_PREFIX}version`]],
  ];
  for (const [program, text = ""] of sources) {
    // Debian's versions can begin with an epoch, such as `1:`.
    const Version = /^(?:\d:|v)?(\d{1,4}(?:\.\d{1,9}){0,3})(?:$|[-+~.])/.exec(text)?.[1];
    if (Version) return { Version, Major: majorOf(program, Version.split(".").map(Number)) };
  }
  return {};
}

/**
 * When an image was built, or 0 if that is unknown. A date from before Docker existed is the fixed
 * date of a reproducible build, and tells nothing.
 */
export function builtMs({ created = "" }: ImageConfig): number {
  const ms = Date.parse(created);
  return ms > Date.UTC(2013, 0) ? ms : 0;
}

/**
 * Whether a tag with a higher number was built so long before the running image that it is left
 * from an earlier numbering, as qBittorrent's `20.04.1` of 2021. A time of 0 means unknown.
 */
export const isLeftOver = (candidateMs: number, runningMs: number): boolean =>
  candidateMs > 0 && candidateMs < runningMs - MAX_OLDER_MS;
