/** The form of a problem, with its way out. */
import type { Role } from "./access/roles.ts";
import type { Action, AppVerdict, NextStep } from "./app_verdict.ts";
import type { Way } from "./tasks/wait.ts";

/**
 * A start may take this long before it is a problem: the default time for which a deployment waits.
 */
export const START_MS = 600_000;

/** Something that was checked, and what was found. */
interface Statement {
  /** For example `cluster`, the name of a node or service, or `volume db`. */
  readonly Subject: string;
  readonly Sentence: string;
}

/**
 * Users of every role see every problem, so its texts must not contain a value that is hidden from
 * viewers.
 */
export interface Problem extends Statement {
  /** Never renamed, because people's alerts select by it. */
  readonly Kind: string;
  /** A notice is a state that a person has chosen, or that usually passes by itself. */
  readonly Severity: "error" | "warning" | "notice";
  readonly WayOut: string;
  /** The one command that helps first. Absent if the way out begins with work by hand. */
  readonly Next?: NextStep;
  /** The cause for a reader who knows no tasks, if `Sentence` is not that already. */
  readonly Plain?: string;
  /** The heading, and the subject's page, in the dashboard. */
  readonly Title?: string;
  readonly Page?: string;
  readonly Actions?: readonly Action[];
  /** The part of `Sentence` that is the same for all subjects with this cause. */
  readonly Cause?: string;
  /** The names of the nodes whose loss would explain this problem. */
  readonly Nodes?: readonly string[];
  /** The names of the services whose failure would explain this problem. */
  readonly Services?: readonly string[];
  /** The number of tasks that do not run because of this problem. */
  readonly Tasks?: number;
  /** Set if the subject is a service of which no task serves, whatever the severity is. */
  readonly IsDown?: true;
  /** Set if tasks run without the newest data of the subject. */
  readonly LacksData?: true;
  /** The name of the app whose failover has put a standby copy in place of the subject's data. */
  readonly Failover?: string;
  /** Why the rollback of this service would not help. */
  readonly RollbackWarning?: string;
  /** Id of a failed task whose last log lines may explain the problem. */
  readonly LogOf?: string | undefined;
  /** The last log lines of a container that is gone, without secret values. */
  readonly Log?: readonly string[];
}

/** The result of one check: a problem, or a statement that all is fine. */
export type Check = Problem | Statement;

/** A single event that needs no repair, and so has no end. Notification channels get it once. */
export interface Notice extends Pick<Problem, "Kind" | "Subject" | "WayOut"> {
  readonly Title: string;
  readonly Lines: readonly string[];
}

/** The best way out for an app whose tasks wait for lost data. */
export interface Recovery {
  /** `stack/NAME` or `service/NAME`. */
  readonly ID: string;
  readonly App: string;
  /** Names of the waiting services, and of the nodes that had their data. */
  readonly Services: readonly string[];
  readonly Nodes: readonly string[];
  readonly Steps: readonly Way[];
}

/** The whole answer to `GET /fleet/problems`. */
export interface ProblemList {
  readonly Problems: readonly Problem[];
  readonly Fine: readonly Statement[];
  readonly Recoveries?: readonly Recovery[];
  /** What the problems mean for each app. */
  readonly Apps?: readonly AppVerdict[];
}

/** The result of a check that has found nothing wrong. */
export const fine = (Subject: string, Sentence: string): Check => ({ Subject, Sentence });

export const isProblem = (check: Check): check is Problem => "Kind" in check;

export function action(Label: string, Page: string, Role: Role = "administrator"): Action {
  return { Label, Page, Role };
}
