/** Words the result of a restore of a path, for the command line and the dashboard. */
import type { PutAnswer } from "./backup_files.ts";

export const filesText = (count: number): string => count === 1 ? "1 file" : `${count} files`;

export function resultLines(answer: PutAnswer, isDryRun: boolean): string[] {
  const { Path, Node, Added, Replaced, Unchanged, Removed, Skipped, AsideIn } = answer;
  const counts = [
    [Added, "added"],
    [Replaced, "replaced"],
    [Unchanged, "unchanged"],
    [Removed, "of the database set aside"],
    [Skipped, "skipped (devices, sockets or pipes)"],
  ] as const;
  const summary = counts.filter(([count]) => count > 0)
    .map(([count, what]) => `${filesText(count)} ${what}`).join(", ") || "no files";
  const lines = [`${isDryRun ? "Would restore" : "Restored"} ${Path} on ${Node}: ${summary}`];
  if (AsideIn) lines.push(`The former files stay in ${AsideIn} until you prune them`);
  if (answer.NeedsDeployment && !isDryRun) {
    lines.push(
      "The cluster's copy can lack comments and unused variables. Check it, and run fleet up",
    );
  }
  return lines;
}
