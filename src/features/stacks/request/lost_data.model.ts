/**
 * Describes data that a node has lost, and words the refusal of a deployment that would start
 * without it. The manager and the command line share these sentences.
 */
import { shellWord } from "@/src/base/shell_words.ts";

/** A volume or folder that a service of a plan has used, and that its node no longer has. */
export interface LostData {
  readonly Name: string;
  readonly Node: string;
  /** True if the node has other data under this name, so the service would not start empty. */
  readonly IsOther: boolean;
  /** What has happened to the data, in words for the person. */
  readonly Problem: string;
  /** Advice on how to get the data back. The advice that loses the least data comes first. */
  readonly Ways: readonly string[];
}

/** A person can name a volume with or without the stack's prefix. */
export const isGivenUp = (
  { Name }: LostData,
  stack: string,
  names: readonly string[] = [],
): boolean => names.some((name) => Name === name || Name === `${stack}_${name}`);

/** What a person agrees to, such as "start empty". */
export const startWithout = (lost: readonly LostData[]): string =>
  lost.some(({ IsOther }) => IsOther) ? "start with what is there now" : "start empty";

export const lostSentence = ({ Problem, Ways }: LostData): string =>
  `${Problem}: ${Ways.join("; or ")}`;

/**
 * The refusal of a deployment, which ends with the way to give up the data. On the command line,
 * that is a flag. A deployment from Git has no flags, so the person runs a separate command.
 */
export function lostRefusal(lost: readonly LostData[], isFromGit: boolean): string {
  const names = [...new Set(lost.map(({ Name }) => Name))];
  const way = isFromGit
    ? `run fleet volume reset ${names.map((name) => shellWord(name)).join(" ")} and fleet repo sync`
    : `add ${names.map((name) => consentFlag(lost, name)).join(" ")}`;
  return `${lost.map(lostSentence).join("; ")}; to ${startWithout(lost)}, ${way}`;
}

/** The flag with which a person gives up the data `name`. */
function consentFlag(lost: readonly LostData[], name: string): string {
  const hasOtherContent = lost.some(({ Name, IsOther }) => IsOther && Name === name);
  return `${hasOtherContent ? "--accept-data" : "--start-empty"} ${shellWord(name)}`;
}
