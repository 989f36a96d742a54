/** The public answer of `GET /fleet/volumes/NAME`, which `fleet volume inspect` prints. */
import type { ListedVolume, ShownVolume } from "../inventory/volume_list.model.ts";

interface PublicVolume {
  readonly Name: string;
  readonly Services: readonly string[];
  /** The volumes and folders that are moved and copied together with this one. */
  readonly With: readonly string[];
  readonly Data: readonly PublicData[];
  readonly CopyPlan: PublicCopyPlan | undefined;
  /** The job that works on the volume now. */
  readonly Running: "move" | "backup" | "restore" | "check" | undefined;
  readonly LastMove: PublicResult | undefined;
  readonly LastBackup: PublicResult | undefined;
  readonly LastRestore: PublicResult | undefined;
  readonly LastCheck: PublicResult | undefined;
}

/** The volume's data on one node. */
interface PublicData {
  readonly Node: string;
  readonly Available: boolean;
  readonly Missing: boolean | undefined;
  readonly Tasks: readonly string[];
  readonly Copies: readonly PublicCopy[];
  readonly CopyProblem: string | undefined;
  readonly BackupAt: string | undefined;
  readonly BackupProblem: string | undefined;
}

interface PublicCopy {
  readonly Node: string;
  readonly At: string;
  readonly Bytes: number;
}

interface PublicCopyPlan {
  readonly Count: number;
  readonly EveryMs: number;
  readonly TakeOverMs: number;
}

interface PublicResult {
  readonly At: string;
  readonly Bytes?: number | undefined;
  readonly Problem?: string | undefined;
}

type WholeVolume = ShownVolume & Pick<PublicVolume, "Name" | "Services" | "With"> & {
  readonly Data: readonly ListedVolume[];
};

export function publicVolume(volume: WholeVolume): PublicVolume {
  return {
    Name: volume.Name,
    Services: volume.Services,
    With: volume.With,
    Data: volume.Data.map(publicData),
    CopyPlan: volume.CopyPlan && publicCopyPlan(volume.CopyPlan),
    Running: volume.Move ? "move" : volume.Job?.Kind,
    LastMove: publicResult(volume.LastMove),
    LastBackup: publicResult(volume.LastBackup),
    LastRestore: publicResult(volume.LastRestore),
    LastCheck: publicResult(volume.LastCheck),
  };
}

function publicData(data: ListedVolume): PublicData {
  return {
    Node: data.Node,
    Available: data.Available,
    Missing: data.Missing,
    Tasks: data.Tasks,
    Copies: data.Copies.map(({ Node, At, Bytes }) => ({ Node, At, Bytes })),
    CopyProblem: data.CopyProblem,
    BackupAt: data.BackupAt,
    BackupProblem: data.BackupProblem,
  };
}

function publicCopyPlan({ Count, EveryMs, TakeOverMs }: PublicCopyPlan): PublicCopyPlan {
  return { Count, EveryMs, TakeOverMs };
}

function publicResult(result: PublicResult | undefined): PublicResult | undefined {
  return result && { At: result.At, Bytes: result.Bytes, Problem: result.Problem };
}
