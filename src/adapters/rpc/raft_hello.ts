/** The hello message that two members exchange on their raft stream before any raft message. */
import { FleetError } from "../../base/errors.ts";

/**
 * Identifies one run of a raft member's process. Other members compare this run with the member's
 * earlier runs, so that they can refuse a member that was started from an outdated copy of its
 * data.
 */
export interface Run {
  readonly joinedIndex: number;
  readonly starts: number;
  readonly name: string;
}

const MAX_NAME_CHARS = 64;

export function helloOf({ joinedIndex, starts, name }: Run): unknown {
  return { hello: { joinedIndex, starts, name }, pauses: true };
}

/** What a member's version of fleet can do, according to its hello. */
export interface Abilities {
  readonly understandsPauses: boolean;
}

export function readAbilities(value: unknown): Abilities {
  return { understandsPauses: isObject(value) && value["pauses"] === true };
}

/** @throws FleetError invalid for anything other than a hello */
export function readHello(value: unknown): Run {
  const hello = isObject(value) ? value["hello"] : undefined;
  if (isObject(hello)) {
    const { joinedIndex, starts, name } = hello;
    if (
      isCount(joinedIndex) && isCount(starts) && typeof name === "string" &&
      name.length <= MAX_NAME_CHARS
    ) return { joinedIndex, starts, name };
  }
  throw new FleetError("invalid", "a member has to say first which start of its data it is");
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null;
}

function isCount(value: unknown): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= 0;
}
