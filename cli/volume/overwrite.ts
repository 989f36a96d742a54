/** The consent to replace data without setting it aside. `--yes` does not give it. */
import { printableLine } from "@/src/base/printable.ts";
import { lacksConsent } from "@/src/features/volumes/replace/model/old_data_words.ts";
import { confirm } from "../confirm.ts";
import type { VerbContext } from "../verb.ts";

export const OVERWRITE = [
  "--overwrite",
  "On a disk without room to set files aside, delete those that differ",
] as const;

/** Returns the field for the request. @throws FleetError invalid, canceled */
export async function overwriteConsent(
  { env, warn }: VerbContext,
  { Overwrites }: { readonly Overwrites?: string },
  { overwrite, yes, dryRun }: Partial<Record<"overwrite" | "yes" | "dryRun", boolean | undefined>>,
): Promise<{ Overwrite?: true }> {
  if (Overwrites === undefined) return overwrite ? { Overwrite: true } : {};
  if (!overwrite && (yes || dryRun || !env.stdin.isTTY)) throw lacksConsent(Overwrites);
  warn(`warning: ${printableLine(Overwrites)}, so the files that differ will be deleted`);
  await confirm(env, "Delete them for good?", overwrite);
  return { Overwrite: true };
}
