import { humanDuration } from "../../src/base/duration.ts";
import { shellWord } from "../../src/base/shell_words.ts";
import type { Policy } from "../../src/model/cluster.ts";
import { dataTitle } from "../../src/model/task_data.ts";
import type { ListedVolume } from "../../src/features/volumes/model/volume_list.ts";
import { ok, warning } from "./findings.ts";
import type { Finding } from "./findings.ts";

/**
 * A volume's copies are overdue if the newest copy is older than `LATE` times the copy interval.
 */
const LATE = 2;

/**
 * Warns about a volume if its tasks run without the latest data, or if copying the volume fails or
 * is overdue.
 */
export function volumes(list: readonly ListedVolume[], nowMs: number): Finding[] {
  const found = list.flatMap((volume): Finding[] => {
    const { Name, Note, CopyPlan, CopyProblem, Copies, Tasks } = volume;
    const subject = dataTitle(Name);
    const findings: Finding[] = [];
    if (Note !== undefined) {
      const [, text = Note, fix = `fleet volume inspect ${shellWord(Name)}`] =
        /^(.*?): (fleet .*)$/.exec(Note) ?? [];
      const cost = fix.startsWith("fleet volume move") ? "; a move sets aside what they wrote" : "";
      findings.push(warning(subject, `${Tasks.join(", ")}: ${text}${cost}`, fix));
    }
    if (CopyPlan && Tasks.length > 0 && volume.Available) {
      const newest = Math.max(0, ...Copies.map(({ At }) => Date.parse(At)));
      const isLate = nowMs - newest > LATE * CopyPlan.EveryMs;
      if (CopyProblem !== undefined || isLate) {
        const age = newest === 0
          ? "; there is no copy yet"
          : `; the last copy is ${humanDuration(nowMs - newest)} old`;
        findings.push(
          warning(
            subject,
            `${CopyProblem ?? "no new copy was made"}${age}`,
            `fleet volume inspect ${shellWord(Name)}`,
          ),
        );
      }
    }
    return findings;
  });
  const used = list.filter(({ Tasks, Available }) => Tasks.length > 0 && Available).length;
  return found.length > 0 || used === 0
    ? found
    : [ok("cluster", `${used} ${used === 1 ? "volume is" : "volumes are"} where the tasks are`)];
}

/** Recommends `stay` to clusters that were made before it became the default. */
export function volumePolicy({ Volumes }: Policy): Finding[] {
  if (Volumes !== "anywhere") return [];
  const text = "the tasks of a lost or drained node start elsewhere with empty volumes";
  return [warning("cluster", text, "fleet policy set --volumes stay")];
}
