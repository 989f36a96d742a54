/**
 * Reads the versions of stacks that fleet 0.1.0 and 0.2.0 have stored as configs, and presents them
 * as today's records. Such a config holds the compose file, with the deployment's log as a comment
 * in the last line.
 */
import type { Config } from "@/src/model/files/config.ts";
import { decode, list, obj, opt, str } from "@/src/model/json.ts";
import type { Secret } from "@/src/model/files/secret.ts";
import { StackProject } from "@/src/model/stacks/stack_project.ts";
import type { View } from "@/src/model/view.ts";
import {
  DEFAULT_TIMEOUT_MS,
  type Deployment,
  type Progress,
  recordId,
  type Version,
} from "../../records/model/stack.ts";
import { RESULTS } from "@/src/model/stacks/versions.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import { VERSION_LABEL } from "@/src/model/stacks/stack_version.ts";
import { dataText } from "../../records/core/data_text.ts";
import { stackOf } from "../../records/core/stack_services.ts";

type Parts = NonNullable<Version["Parts"]>;

/** Names the secret with a version's variables and files. The config and that secret carry it. */
const PROJECT_SECRET_LABEL = "io.fleet.stack-project";
/** The labels of the config in which 0.2.0 has stored a version. */
const OLD_LABELS = {
  author: "io.fleet.stack-author",
  result: "io.fleet.stack-result",
  reason: "io.fleet.stack-reason",
  parts: "io.fleet.stack-parts",
} as const;

const LOG_MARK = "\n# fleet-deployment-log: ";
const Log = obj({ Warnings: list(str), Output: str, Reason: opt(str) });

/** The version's number. Undefined for all other configs. */
function numberOf({ Spec }: Config): number | undefined {
  const text = Spec.Labels?.[VERSION_LABEL];
  return text !== undefined && /^[1-9]\d{0,8}$/.test(text) ? Number(text) : undefined;
}

export const isOldVersion = (config: Config): boolean =>
  numberOf(config) !== undefined && stackOf(config) !== "";

/** The configs with the stack's versions, oldest first. */
export const oldVersions = (view: View, stack: string): Config[] =>
  [...view.all("config")]
    .filter((config) => stackOf(config) === stack && isOldVersion(config))
    .sort((a, b) => numberOf(a)! - numberOf(b)!);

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
  const number = numberOf(config)!;
  const meta = { ID: recordId(Stack, number), Version: config.Version, CreatedAt, UpdatedAt };
  const { File, Reason: abortReason = "", ...log } = splitLog(dataText(config));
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

/**
 * Reads the parts of a version of 0.2.0, and the names of the services that it has changed. Each
 * line of the label is `KIND NAME VALUE [PLATFORMS]`.
 */
function oldParts(
  labels: Readonly<Record<string, string>> | undefined,
): { changed: string[]; Parts?: Parts } {
  const text = labels?.[OLD_LABELS.parts];
  if (text === undefined) return { changed: [] };
  const changed: string[] = [];
  const Services: Parts["Services"][number][] = [];
  const Files: Parts["Files"][number][] = [];
  for (const line of text.split("\n")) {
    const [kind, Name = "", value = "", platforms = ""] = line.split(" ");
    if (kind === "image") {
      Services.push({ Name, Image: value, Platforms: platforms.split(",").filter(Boolean) });
    } else if (kind === "secret" || kind === "config") {
      Files.push({ Kind: kind, Name, ID: value });
    } else if (kind === "changed") {
      changed.push(Name);
    }
  }
  return { changed, Parts: { Services, Files } };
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
  if (!secret) return { LostProject: name };
  try {
    return { Project: decode(StackProject, JSON.parse(dataText(secret)), "project") };
  } catch {
    return { LostProject: name };
  }
}
