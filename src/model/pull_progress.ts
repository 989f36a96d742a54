/** Prefix of a task's status message during an image pull; `service ps` shows such messages. */
export const PULLING = "pulling ";

/** Says where a task's image comes from, and how much of it has arrived. */
export function pullSentence(source: string, current: number, total: number): string {
  const percent = total > 0 ? `: ${Math.floor(100 * current / total)}%` : "";
  return `${PULLING}from ${source}${percent}`;
}
