/** The public answer of `GET /fleet/status`, which `fleet status --json` prints. */
import type { AppState } from "@/src/model/app_verdict.ts";
import { type PublicStep, publicStep } from "@/src/model/public_problems.ts";
import type { StandbyObstacle } from "@/src/model/stacks/standby_state.ts";
import { obstacleWords } from "@/src/model/stacks/standby_words.ts";
import type { AppStatus, ClusterStatus } from "./app_status.model.ts";

interface PublicStatus {
  readonly At: string;
  readonly HasLeader: boolean;
  readonly IsSettling: boolean;
  readonly Machines: readonly PublicMachine[];
  readonly Apps: readonly PublicApp[];
  readonly TakenDown: readonly string[];
}

interface PublicMachine {
  readonly Name: string;
  readonly IsManager: boolean;
  readonly State: "ready" | "drained" | "paused" | "silent" | "down";
}

interface PublicApp {
  readonly Name: string;
  readonly Kind: "stack" | "service";
  readonly State: AppState;
  readonly Clone: { readonly Of: string; readonly At: string } | undefined;
  readonly Problems: readonly PublicCause[] | undefined;
  readonly Next: PublicStep | undefined;
  readonly Machines: readonly string[];
  readonly Home: PublicHome | undefined;
  readonly Address: string | undefined;
  readonly Backup: PublicBackup;
  readonly Standby: PublicStandby;
  readonly HasUnprotectedData: boolean;
  readonly IfMachineDies: readonly PublicOutlook[];
  readonly Crowded: readonly PublicCrowding[];
}

interface PublicCause {
  readonly Kind: string;
  readonly Subject: string;
  readonly Cause: string;
}

interface PublicHome {
  readonly Kind: "at-home" | "away";
  readonly Machine: string;
  readonly Cause?: "drain" | "loss" | undefined;
  readonly Since?: string | undefined;
  readonly ReturnText?: string | undefined;
}

interface PublicBackup {
  readonly Kind: "no-data" | "left-out" | "none" | "whole" | "partial" | "damaged";
  readonly At?: string | undefined;
  readonly HasFailedSince?: true | undefined;
}

interface PublicStandby {
  readonly State: "off" | "preparing" | "ready" | "prevented";
  readonly Node?: string | undefined;
  readonly CopiedAt?: string | undefined;
  readonly Missing?: readonly string[] | undefined;
  readonly Failover?:
    | { readonly Kind: "automatic" | "by-command" | "no-majority" | "only-manager" }
    | undefined;
  readonly Reasons?: readonly PublicReason[] | undefined;
}

/** What prevents a standby. Its `Kind` says which of the other fields it has. */
interface ReasonFacts {
  readonly Kind: string;
  readonly Node?: string | undefined;
  readonly Nodes?: readonly string[] | undefined;
  readonly App?: string | undefined;
  readonly Service?: string | undefined;
  readonly Container?: string | undefined;
  /** A volume or folder of the app. */
  readonly Name?: string | undefined;
  readonly Path?: string | undefined;
  readonly Problem?: string | undefined;
}

interface PublicReason extends ReasonFacts {
  readonly Sentence: string;
  readonly WayOut: string;
}

interface PublicCrowding {
  readonly Service: string;
  readonly Replicas: number;
  readonly Machine: string;
}

export function publicStatus(status: ClusterStatus): PublicStatus {
  return {
    At: status.At,
    HasLeader: status.HasLeader,
    IsSettling: status.IsSettling,
    Machines: status.Machines.map(({ Name, IsManager, State }) => ({ Name, IsManager, State })),
    Apps: status.Apps.map(publicApp),
    TakenDown: status.TakenDown,
  };
}

function publicApp(app: AppStatus): PublicApp {
  return {
    Name: app.Name,
    Kind: app.Kind,
    State: app.State,
    Clone: app.Clone && { Of: app.Clone.Of, At: app.Clone.At },
    Problems: app.Problems?.map(({ Kind, Subject, Cause }) => ({ Kind, Subject, Cause })),
    Next: publicStep(app.Next),
    Machines: app.Machines,
    Home: app.Home && publicHome(app.Home),
    Address: app.Address,
    Backup: publicBackup(app.Backup),
    Standby: publicStandby(app),
    HasUnprotectedData: app.HasUnprotectedData,
    IfMachineDies: app.IfMachineDies.map(publicOutlook),
    Crowded: app.Crowded.map(({ Service, Replicas, Machine }) => ({ Service, Replicas, Machine })),
  };
}

function publicHome({ Kind, Machine, Cause, Since, ReturnText }: PublicHome): PublicHome {
  return { Kind, Machine, Cause, Since, ReturnText };
}

function publicBackup({ Kind, At, HasFailedSince }: PublicBackup): PublicBackup {
  return { Kind, At, HasFailedSince };
}

function publicStandby({ Name, Standby }: AppStatus): PublicStandby {
  if (Standby.State === "prevented") {
    const Reasons = Standby.Reasons.map((obstacle) => publicReason(Name, obstacle));
    return { State: Standby.State, Reasons };
  }
  const { State, Node, CopiedAt, Missing, Failover }: PublicStandby = Standby;
  return { State, Node, CopiedAt, Missing, Failover: Failover && { Kind: Failover.Kind } };
}

function publicReason(app: string, obstacle: StandbyObstacle): PublicReason {
  const { Kind, Node, Nodes, App, Service, Container, Name, Path, Problem }: ReasonFacts = obstacle;
  const { Sentence, WayOut } = obstacleWords(app, obstacle);
  return { Kind, Node, Nodes, App, Service, Container, Name, Path, Problem, Sentence, WayOut };
}

/** An entry of `IfMachineDies` in the public status. */
interface PublicOutlook {
  readonly Machine: string;
  readonly Kind:
    | "keeps-running"
    | "moves"
    | "fails-over"
    | "needs-person"
    | "starts-empty"
    | "stays-down";
  readonly On?: readonly string[] | undefined;
  readonly To?: readonly string[] | undefined;
  readonly AfterMs?: number | undefined;
  readonly Command?: string | undefined;
  readonly Loss?: PublicLoss | undefined;
  readonly Obstacle?: PublicObstacle | undefined;
}

interface PublicLoss {
  readonly CopyAt: string;
  readonly UpToMs: number;
  readonly IsGrowing?: true | undefined;
  readonly Stretch?: PublicStretch | undefined;
}

interface PublicStretch {
  readonly Cause: "freeze" | "work" | "duration";
  readonly CostMs: number;
  readonly EveryMs: number;
}

interface PublicObstacle {
  readonly Kind: string;
  readonly Reason?: string | undefined;
  readonly Service?: string | undefined;
  readonly Folder?: string | undefined;
}

function publicOutlook(outlook: PublicOutlook): PublicOutlook {
  const { Machine, Kind, On, To, AfterMs, Command, Loss, Obstacle } = outlook;
  return {
    Machine,
    Kind,
    On,
    To,
    AfterMs,
    Command,
    Loss: Loss && publicLoss(Loss),
    Obstacle: Obstacle && publicObstacle(Obstacle),
  };
}

function publicLoss({ CopyAt, UpToMs, IsGrowing, Stretch }: PublicLoss): PublicLoss {
  return { CopyAt, UpToMs, IsGrowing, Stretch: Stretch && publicStretch(Stretch) };
}

function publicStretch({ Cause, CostMs, EveryMs }: PublicStretch): PublicStretch {
  return { Cause, CostMs, EveryMs };
}

function publicObstacle({ Kind, Reason, Service, Folder }: PublicObstacle): PublicObstacle {
  return { Kind, Reason, Service, Folder };
}
