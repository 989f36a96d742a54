import type { Leveled } from "../model/levels.ts";

/** What a feature adds to the kernel. `src/wiring/features.ts` lists the features. */
export interface Feature extends Leveled {
  readonly name: string;
}
