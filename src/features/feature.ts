/** What a feature adds to the kernel. `src/wiring/features.ts` lists the features. */
export interface Feature {
  readonly name: string;
}
