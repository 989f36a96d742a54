/**
 * The data of a version's config: the compose file, then its log as a comment in the last line.
 * Managers of 0.1.0 read the whole as a compose file.
 */
import { withoutMiddle } from "../../base/without_middle.ts";
import { MAX_OUTPUT_CHARS } from "../../core/stack/build_log.ts";
import type { Config } from "../../model/config.ts";
import { decode, list, obj, opt, str } from "../../model/json.ts";
import type { DeploymentLog } from "../../model/stack_version.ts";
import { encoded } from "./planned_file.ts";

const MARK = "\n# fleet-deployment-log: ";
const Log = obj({ Warnings: list(str), Output: str, Reason: opt(str) });
const NO_LOG: DeploymentLog = { Warnings: [], Output: "" };
/** A config must be smaller than this. */
const MAX_BYTES = 1000 * 1024;
const MAX_WARNINGS = 100;
const MAX_SENTENCE_CHARS = 2_000;

/** The log within its limits. */
export function boundedLog(
  { Warnings = [], Output = "", Reason }: Partial<DeploymentLog>,
): DeploymentLog {
  const cut = (text: string) => withoutMiddle(text, MAX_SENTENCE_CHARS);
  return {
    Warnings: [...new Set(Warnings)].slice(0, MAX_WARNINGS).map(cut),
    Output: withoutMiddle(Output, MAX_OUTPUT_CHARS),
    ...(Reason === undefined ? {} : { Reason: cut(Reason) }),
  };
}

/** Returns base64. The output is shortened until it fits beside the file. */
export function keptData(text: string, log: DeploymentLog): string {
  const isEmpty = log.Warnings.length === 0 && !log.Output && !log.Reason && !text.includes(MARK);
  for (let { Output } = log;; Output = withoutMiddle(Output, Output.length / 2)) {
    const comment = isEmpty ? "" : MARK + JSON.stringify({ ...log, Output });
    const data = encoded(text + comment);
    if (data.length * 3 / 4 < MAX_BYTES || Output === "") return data;
  }
}

export function readKept({ Spec }: Config): { readonly text: string; readonly log: DeploymentLog } {
  const whole = new TextDecoder().decode(Uint8Array.fromBase64(Spec.Data ?? ""));
  const at = whole.lastIndexOf(MARK);
  if (at < 0) return { text: whole, log: NO_LOG };
  try {
    const log = decode(Log, JSON.parse(whole.slice(at + MARK.length)), "log");
    return { text: whole.slice(0, at), log };
  } catch {
    // The comment is a part of the user's file.
    return { text: whole, log: NO_LOG };
  }
}
