/** The types that the backups, restores, moves and updates of a whole stack share. */
import { type Infer, list, obj, opt, str } from "@/src/model/json.ts";

/** One volume or folder on one node. Replicas have several parts with the same name. */
export const StackPart = obj({ Name: str, NodeID: str, Slots: list(str), Snapshot: opt(str) });
export type StackPart = Infer<typeof StackPart>;

/** What a restore or a move will do. With `Problems`, it is refused. */
export interface StackDataPlan {
  readonly Lines: readonly string[];
  readonly Warnings: readonly string[];
  readonly Problems: readonly string[];
  /** Set if a restore needs `Overwrite`: what it would delete, and why. */
  readonly Overwrites?: string;
}

export type DataOnNode = Pick<StackPart, "Name" | "NodeID">;
