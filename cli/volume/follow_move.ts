import { humanDuration } from "../../src/base/duration.ts";
import { FleetError } from "../../src/base/errors.ts";
import { dataTitle } from "../../src/model/task_data.ts";
import type { Volume } from "../../src/model/volume.ts";
import { bytesText } from "../render/text.ts";
import { segment } from "../../src/client/query.ts";
import type { VerbContext } from "../verb.ts";

const LOOK_MS = 200;

/**
 * Waits until a volume's move has ended, and prints its progress. `title` names the moving data.
 * @throws FleetError unavailable if the move failed or its result is unknown
 */
export async function followMove(
  { client, env, print, warn }: VerbContext,
  name: string,
  id: string,
  to: string,
  title: string = name,
): Promise<void> {
  let shown = "";
  for (;;) {
    const { Move, LastMove } = await client.get<Volume>(`/fleet/volumes/${segment(name)}`);
    if (Move?.ID !== id) {
      if (LastMove?.ID !== id) {
        throw new FleetError("unavailable", `the end of this move of ${name} is not known`);
      }
      const { Problem, PauseMs = 0, Bytes = 0, LastBytes = 0 } = LastMove;
      if (Problem !== undefined) {
        throw new FleetError(
          "unavailable",
          `${
            title === name ? dataTitle(name) : title
          } was not moved, its data stays where it was: ${Problem}`,
        );
      }
      print(
        `Moved ${title} to ${to}: sent ${bytesText(Bytes)}, of which ${
          bytesText(LastBytes)
        } during a pause of ${(PauseMs / 1000).toFixed(1)} s`,
      );
      return;
    }
    const { Bytes = 0, Total = 0, Phase, StartedAt } = Move;
    const percent = Total > 0 ? `${Math.min(99, Math.floor(100 * Bytes / Total))}%` : "";
    const line = Phase === "switch"
      ? `${title}: its tasks are stopped, copying the rest`
      : `${title}: copying ${percent}`.trim();
    if (line !== shown) {
      const since = humanDuration(env.now() - Date.parse(StartedAt));
      warn(Phase === "switch" || !env.stdout.isTTY ? line : `${line} (${since})`);
    }
    shown = line;
    await env.sleep(LOOK_MS);
  }
}
