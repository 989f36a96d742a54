import type { ControlContext } from "@/src/core/control/context.ts";

/** What the start and the end of a move need. A request has it, and so has a loop of the leader. */
export type MoveContext = Pick<ControlContext, "tx" | "nowMs" | "newId">;
