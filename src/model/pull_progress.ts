/** The progress of a task's pull. Without one, a preparing task's message is its state. */
export const progressOf = (
  { State, Message }: { readonly State?: string; readonly Message?: string | undefined },
): string | undefined => State === "preparing" && Message !== State ? Message : undefined;

/** Says where a task's image comes from, and how much of it has arrived. */
export function pullSentence(source: string, current: number, total: number): string {
  const percent = total > 0 ? `: ${Math.floor(100 * current / total)}%` : "";
  return `pulling from ${source}${percent}`;
}
