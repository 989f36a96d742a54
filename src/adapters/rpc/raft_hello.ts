/** The hello message that two members exchange on their raft stream before any raft message. */
import { FleetError } from "../../base/errors.ts";
import type { Run } from "../../model/cluster/raft_link.ts";
import { FORMAT } from "../../model/upgrade/format.ts";
import { UNNAMED_FORMAT } from "../../model/upgrade/levels.ts";

const MAX_NAME_CHARS = 64;

export function helloOf({ joinedIndex, starts, name }: Run): unknown {
  return { hello: { joinedIndex, starts, name }, format: FORMAT };
}

/** The format of the member's version. */
export function readFormat(value: unknown): number {
  const format = isObject(value) ? value["format"] : undefined;
  return isCount(format) ? format : UNNAMED_FORMAT;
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
