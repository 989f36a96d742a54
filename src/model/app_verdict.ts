/**
 * The one decision on what has happened to an app. It is part of the list of problems, so
 * `fleet status`, `fleet doctor`, the dashboard and notifications all show the same.
 */
import type { Role } from "./access/roles.ts";

export type AppState =
  | "running"
  | "starting"
  | "waiting" // For another service, or for a move, backup or restore of its data.
  | "unhealthy"
  | "unreachable" // It runs, and its domain does not lead to it.
  | "data-missing" // It runs without some of its data.
  | "partly-down"
  | "down"
  | "paused" // A person has paused at least one of its containers.
  | "stopping"
  | "partly-stopped"
  | "stopped"
  | "idle" // Its work is done, or it rests between scheduled runs.
  | "unknown"; // Its machine or that machine's agent does not answer, and it may still run.

/** Names the problems of one kind and subject in the same list. */
export interface ProblemName {
  readonly Kind: string;
  readonly Subject: string;
}

export interface NextStep {
  /** The words before the command, such as `To see why`. */
  readonly Aim: string;
  readonly Command: string;
  /** The dashboard's buttons for the command. */
  readonly Actions?: readonly Action[];
}

/**
 * A link to a page of the dashboard that helps. The user needs at least `Role`, and rights to
 * `Stack` if that is set. Of several actions with one label, the user gets the first allowed one.
 */
export interface Action {
  readonly Label: string;
  readonly Page: string;
  readonly Role: Role;
  readonly Stack?: string;
}

export interface AppVerdict {
  readonly Name: string;
  readonly Kind: "stack" | "service";
  readonly State: AppState;
  /** The service that does not run, and the cause as its node or the scheduler gives it. */
  readonly Trouble?: { readonly Service: string; readonly Reason: string };
  /** Its first domain, or else its first published port. Only set while it has problems. */
  readonly Address?: string;
  /** Set while a service replaces its tasks. */
  readonly Rollout?: "updating" | "rolling-back";
  /** Its errors and warnings. The first one explains `State`. */
  readonly Problems: readonly ProblemName[];
  /** The command that helps with the first problem. */
  readonly Next?: NextStep;
  /** Says where and when the app starts from its standby, while that needs no person. */
  readonly Takeover?: string;
}

/** How good the news is. A terminal and the dashboard choose the colour by it. */
export type Tone = "ok" | "busy" | "bad" | "idle";
