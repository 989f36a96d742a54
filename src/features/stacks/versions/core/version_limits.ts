/** Limits the size of a stack's version by shortening its warnings and its build output. */
import { withoutMiddle } from "@/src/base/without_middle.ts";
import { MAX_OUTPUT_CHARS } from "@/src/core/stack/build/build_log.ts";
import type { NewVersion } from "./keep_version.ts";

const MAX_WARNINGS = 100;
export const MAX_SENTENCE_CHARS = 2_000;
/** The room for a version in its entry of the Raft log, which has 1.5 MiB. */
export const MAX_VERSION_BYTES = 1400 * 1024;
/** By default, the build output is shortened until the whole version has at most this size. */
const ROOM_WITH_OUTPUT = 700 * 1024;

/** The version within its limits. The output is shortened until it fits beside the files. */
export function bounded<T extends NewVersion>(version: T, room = ROOM_WITH_OUTPUT): T {
  const cut = (text: string) => withoutMiddle(text, MAX_SENTENCE_CHARS);
  let Output = withoutMiddle(version.Output, MAX_OUTPUT_CHARS);
  while (Output !== "" && bytesOf({ ...version, Output }) > room) {
    Output = withoutMiddle(Output, Output.length / 2);
  }
  const Warnings = [...new Set(version.Warnings)].slice(0, MAX_WARNINGS).map(cut);
  return {
    ...version,
    Warnings,
    Output,
    ...(version.Aborted && { Aborted: cut(version.Aborted) }),
  };
}

export const bytesOf = (value: unknown): number =>
  new TextEncoder().encode(JSON.stringify(value)).length;
