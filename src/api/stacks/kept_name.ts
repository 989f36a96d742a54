import { fnv32 } from "../../base/fnv.ts";

/**
 * Compose files are stored as configs whose names include the stack name. A config name has at most
 * 64 characters, so the stack name is shortened to this length to leave room for the suffix.
 */
const MAX_NAME = 44;

/**
 * The config name for a stack's stored compose files, without the version. A long stack name is
 * truncated, and a hash is appended.
 */
export function keptName(stack: string): string {
  const short = stack.length <= MAX_NAME
    ? stack
    : `${stack.slice(0, MAX_NAME - 9)}.${fnv32(stack).toString(16)}`;
  return `${short}.compose`;
}
