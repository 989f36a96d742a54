/**
 * Reads the top-level key `x-standby` of a compose file, which keeps the app ready on another node.
 * It is `true`, `false`, or a mapping with the durations `every` and `failover`.
 */
import { NS_PER_MS, parseDuration } from "../../base/duration.ts";
import { FleetError, messageOf } from "../../base/errors.ts";
import {
  checkCopyTimes,
  DEFAULT_STANDBY,
  type FileStandby,
  withChosenTimes,
} from "../../model/stacks/standby.ts";
import type { StackFile } from "./stack_file.ts";

const STANDBY_KEY = "x-standby";
const TIME_KEYS = ["every", "failover"];

type File = Pick<StackFile, "extensions">;

const isMapping = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === "object" && value !== null && !Array.isArray(value);

/**
 * A key of `x-standby` that is none of fleet's. Compose leaves `x-` keys to a file's author, who
 * may have used this one for a YAML anchor, so such a mapping is ignored and not refused.
 */
function foreignKey({ extensions }: File): string | undefined {
  const value = extensions[STANDBY_KEY];
  return isMapping(value) ? Object.keys(value).find((key) => !TIME_KEYS.includes(key)) : undefined;
}

/** Whether a top-level entry of a file is fleet's `x-standby`. */
export const isStandbyEntry = (key: string, value: unknown): boolean =>
  key === STANDBY_KEY && foreignKey({ extensions: { [key]: value } }) === undefined;

export function standbyKeyWarnings(file: File): string[] {
  const key = foreignKey(file);
  if (key === undefined) return [];
  return [
    `${STANDBY_KEY} is ignored, because it has the key ${key}: a standby takes every and failover`,
  ];
}

/** The standby that the file asks for; undefined if it says nothing. @throws FleetError invalid */
export function standbyInFile(file: File): FileStandby | undefined {
  const value = file.extensions[STANDBY_KEY] ?? "";
  // A variable gives a text, which is empty if the variable is not set.
  if (value === "" || foreignKey(file) !== undefined) return undefined;
  if (value === false || value === "false") return { Switch: "off" };
  if (value === true || value === "true") return { Switch: "on", ...DEFAULT_STANDBY };
  if (!isMapping(value)) {
    throw new FleetError(
      "invalid",
      `${STANDBY_KEY}: write true, false, or every and failover with durations`,
    );
  }
  try {
    const EveryMs = durationMs(value["every"]);
    const TakeOverMs = durationMs(value["failover"]);
    const times = withChosenTimes(DEFAULT_STANDBY, {
      ...(EveryMs !== undefined && { EveryMs }),
      ...(TakeOverMs !== undefined && { TakeOverMs }),
    });
    checkCopyTimes(times);
    return { Switch: "on", ...times };
  } catch (error) {
    throw new FleetError("invalid", `${STANDBY_KEY}: ${messageOf(error)}`);
  }
}

function durationMs(value: unknown): number | undefined {
  if (value === undefined || value === null || value === "") return undefined;
  return Math.round(parseDuration(String(value)) / NS_PER_MS);
}

/** The file's key, for a file that is written anew without its other `x-` keys. */
export function standbyEntry(file: File): StackFile["extensions"] {
  const value = file.extensions[STANDBY_KEY];
  return value === undefined || foreignKey(file) !== undefined ? {} : { [STANDBY_KEY]: value };
}
