/** The one word for a machine's state, which `fleet status` and the dashboard share. */
import type { Tone } from "../app_verdict.ts";

export type MachineState = "ready" | "drained" | "paused" | "silent" | "down";

interface Facts {
  readonly isDown: boolean;
  /** Whether it does not answer, although it is not marked as down. */
  readonly isSilent: boolean;
  readonly availability: string | undefined;
}

export function machineState({ isDown, isSilent, availability }: Facts): MachineState {
  if (isDown) return "down";
  if (isSilent) return "silent";
  if (availability === "drain") return "drained";
  return availability === "pause" ? "paused" : "ready";
}

/** People drain a machine in order to switch it off, so that is no failure. */
export function machineWords(
  state: MachineState,
  isDrained: boolean,
): { readonly tone: Tone; readonly text: string } {
  if (state !== "down" && state !== "silent") {
    return { tone: state === "ready" ? "ok" : "idle", text: state };
  }
  return isDrained ? { tone: "idle", text: "drained, off" } : { tone: "bad", text: state };
}
