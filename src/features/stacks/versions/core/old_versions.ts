/**
 * Reads the versions of stacks that fleet 0.1.0 and 0.2.0 have stored as configs, and presents them
 * as today's records. Such a config holds the compose file, with the deployment's log as a comment
 * in the last line.
 */
import type { Config } from "@/src/model/files/config.ts";
import { decode, list, obj, opt, str } from "@/src/model/json.ts";
import type { Secret } from "@/src/model/files/secret.ts";
import { StackProject } from "@/src/model/stacks/stack_project.ts";
import { PROJECT_SECRET_LABEL, stackVersionOf } from "@/src/model/stacks/stack_version.ts";
import type { View } from "@/src/model/view.ts";
import {
  DEFAULT_TIMEOUT_MS,
  type Deployment,
  type Progress,
  recordId,
  RESULTS,
  type Version,
} from "../../records/model/stack.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import { OLD_LABELS, oldParts } from "../model/rollback_parts.ts";
import { stackOf } from "../../records/core/stack_services.ts";

const LOG_MARK = "\n# fleet-deployment-log: ";
const Log = obj({ Warnings: list(str), Output: str, Reason: opt(str) });

export const isOldVersion = (config: Config): boolean =>
  stackVersionOf(config.Spec.Labels) !== undefined && stackOf(config) !== "";

export const textOf = (base64 = ""): string =>
  new TextDecoder().decode(Uint8Array.fromBase64(base64));

/** The secrets with the variables and files of a stack's old versions. */
export const oldProjects = (view: View, stack: string): Secret[] =>
  [...view.all("secret")].filter((secret) =>
    stackOf(secret) === stack && secret.Spec.Labels![PROJECT_SECRET_LABEL] !== undefined
  );

/** The records for a config. It has no deployment if it has no result, as in 0.1.0. */
export function oldVersion(
  view: View,
  config: Config,
): { version: Version; deployment?: Deployment } {
  const { CreatedAt, UpdatedAt } = config;
  const labels = config.Spec.Labels ?? {};
  const Stack = stackOf(config);
  const number = stackVersionOf(labels)!;
  const meta = { ID: recordId(Stack, number), Version: config.Version, CreatedAt, UpdatedAt };
  const { File, Reason: abortReason = "", ...log } = splitLog(textOf(config.Spec.Data));
  const Result = RESULTS.find((result) => result === labels[OLD_LABELS.result]);
  const { changed, Parts } = oldParts(labels);
  const version: Version = {
    ...meta,
    Stack,
    Number: number,
    Time: CreatedAt,
    File,
    ...log,
    Author: labels[OLD_LABELS.author] ?? "",
    ...projectOf(view, config),
    ...(Parts && { Parts }),
    ...(Result === "aborted" && { Aborted: abortReason }),
  };
  if (!Result) return { version };

  const Reason = labels[OLD_LABELS.reason];
  const deployment: Deployment = {
    ...meta,
    Stack,
    Result,
    Services: (Parts?.Services ?? []).map(({ Name }) => progressOf(view, Name, changed)),
    Goal: "stable",
    TimeoutMs: DEFAULT_TIMEOUT_MS,
    Step: Result === "deploying" ? "judge" : "done",
    Until: timeText(timeMs(CreatedAt) + DEFAULT_TIMEOUT_MS),
    ...(Reason ? { Reason } : {}),
  };
  return { version, deployment };
}

function progressOf(view: View, Name: string, changed: readonly string[]): Progress {
  const { ID = "", SpecVersion } = view.byName("service", Name) ?? {};
  const Spec = SpecVersion?.Index ?? 0;
  return { Name, ID, Spec, Changed: changed.includes(Name), State: "waiting" };
}

type FileWithLog = Pick<Version, "File" | "Warnings" | "Output"> & { Reason?: string };

/** Splits a config's text into the compose file and the log in its last line. */
function splitLog(whole: string): FileWithLog {
  const markIndex = whole.lastIndexOf(LOG_MARK);
  try {
    if (markIndex >= 0) {
      const log = decode(Log, JSON.parse(whole.slice(markIndex + LOG_MARK.length)), "log");
      return { File: whole.slice(0, markIndex), ...log };
    }
  } catch {
    // The comment is no valid log, so it belongs to the person's file.
  }
  return { File: whole, Warnings: [], Output: "" };
}

/**
 * The variables and files of the version, from the secret that its label names. A secret that is
 * younger than the version is somebody's replacement, and does not count. If the secret is missing
 * or unreadable, the result has only its name, as `LostProject`.
 */
function projectOf(view: View, config: Config): Pick<Version, "Project" | "LostProject"> {
  const name = config.Spec.Labels?.[PROJECT_SECRET_LABEL];
  if (name === undefined) return {};
  const secret = oldProjects(view, stackOf(config)).find(({ Spec, CreatedAt }) =>
    Spec.Labels![PROJECT_SECRET_LABEL] === name && CreatedAt <= config.CreatedAt
  );
  try {
    return { Project: decode(StackProject, JSON.parse(textOf(secret?.Spec.Data)), "project") };
  } catch {
    return { LostProject: name };
  }
}
