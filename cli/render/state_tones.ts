/** Says which columns of a table have states, and which colour a state has. */
import type { Tone } from "@/src/features/stacks/status/words.model.ts";

const STATE_TITLES = /^(CURRENT STATE|STATE|(\w+ )?STATUS|HEALTH|AVAILABILITY|RESULT)$/;

/** The first match counts, so that "Up 2 hours (unhealthy)" is bad. */
const TONES: readonly (readonly [Tone, RegExp])[] = [
  ["bad", /^(failed|rejected|orphaned|down|dead|unreachable|refused|aborted|rolled back)\b/i],
  ["bad", /^exited \([1-9]|\bunhealthy\b/i],
  ["busy", /^(new|pending|assigned|accepted|preparing|starting|restarting|waiting)\b/i],
  ["busy", /^(unknown|disconnected|drain|pause|paused|needs|missed|skipped)\b/i],
  ["busy", /\((health: starting|paused)\)/i],
  ["ok", /^(running|up|ready|healthy|active|leader|reachable|converged|succeeded|done|ok)\b/i],
];

export const isStateColumn = (title: string): boolean =>
  STATE_TITLES.test(title) || title === "REPLICAS";

export function toneOfCell(title: string, text: string): Tone {
  if (title === "REPLICAS") return replicasTone(text);
  if (!isStateColumn(title)) return "idle";
  return TONES.find(([, words]) => words.test(text))?.[0] ?? "idle";
}

/** A count with a remark, such as "0/1 (1 completed)", can be in order with too few tasks. */
function replicasTone(text: string): Tone {
  const [, running, wanted] = /^(\d+)\/(\d+)(?: \(max .*)?$/.exec(text) ?? [];
  if (wanted === undefined || wanted === "0") return "idle";
  if (running === wanted) return "ok";
  return running === "0" ? "bad" : "busy";
}
