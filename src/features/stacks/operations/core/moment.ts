/** What the checks of a stop or a start may read. */
import type { View } from "@/src/model/view.ts";

/** The cluster's state and the clock at the time of one judgement. */
export interface Moment {
  readonly view: View;
  readonly nowMs: number;
  /** Whether this time has come. If not, the operation is judged again then. */
  isPast(ms: number): boolean;
}
