/** An entry of `IfMachineDies` in the public status. */
export interface PublicOutlook {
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

export function publicOutlook(outlook: PublicOutlook): PublicOutlook {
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
