import { useState } from "preact/hooks";
import type { PlannedRestore } from "@/src/features/backups/records/model/snapshot.ts";
import type { Recovery } from "@/src/model/problem.ts";
import type { Way } from "@/src/model/tasks/wait.ts";
import { getJson, send } from "../api.ts";
import { dateTime, inLocalTime } from "../format.ts";
import { useLoaded } from "../hooks.ts";
import { Dialog, Warnings, WhenLoaded } from "../parts/basics.tsx";
import { useRecoveries } from "../problems.ts";
import { givesUp, recoveryLabel, recoveryLoss } from "../recovery_words.ts";
import { useOverwrite } from "./overwrite.tsx";
import { volumePath } from "./paths.ts";

/** What a step will do. `requests` are the paths and bodies that do it. */
interface Planned {
  readonly lines: readonly string[];
  readonly warnings: readonly string[];
  readonly restores?: readonly PlannedRestore[];
  readonly requests: readonly (readonly [path: string, body?: object])[];
}

interface Props {
  readonly id: string;
  readonly onClose: () => void;
}

/** Asks before an app takes its best way out of lost data. */
export function Recover({ id, onClose }: Props) {
  const now = useRecoveries().find(({ ID }) => ID === id);
  // The recovery leaves the list as soon as it begins, and its dialog must stay until it has ended.
  const [shown, setShown] = useState(now);
  if (now && !shown) setShown(now);
  if (!shown) return null;
  const isCurrent = JSON.stringify(now?.Steps) === JSON.stringify(shown.Steps);
  return <Confirm recovery={shown} isCurrent={isCurrent} onClose={onClose} />;
}

function Confirm(
  { recovery, isCurrent, onClose }: { recovery: Recovery; isCurrent: boolean; onClose: () => void },
) {
  const { ID, App, Nodes, Steps } = recovery;
  const [isBegun, setBegun] = useState(false);
  const loaded = useLoaded(ID, (signal) => Promise.all(Steps.map((way) => plan(way, signal))));
  const steps = loaded.kind === "there" ? loaded.value : [];
  const overwrite = useOverwrite(steps.flatMap(({ restores = [] }) => restores));
  const start = async () => {
    setBegun(true);
    try {
      const begun = new Set<string>();
      let isPartial = false;
      for (const [path, body] of steps.flatMap(({ requests }) => requests)) {
        // A volume has one job at a time, so a second replica's data must wait.
        if (begun.has(path)) isPartial = true;
        else await send("POST", path, body);
        begun.add(path);
      }
      return isPartial ? ["Other replicas still wait. Use this button again for them."] : [];
    } catch (error) {
      setBegun(false);
      throw error;
    }
  };
  const isPlanned = steps.length > 0 && steps.every(({ requests }) => requests.length > 0);
  const missing = !isCurrent && !isBegun
    ? "The ways out have changed. Close this dialog and look again."
    : isPlanned
    ? overwrite.missing
    : "There is no plan for this yet.";
  return (
    <Dialog
      title={`Recover ${App}`}
      confirm={recoveryLabel(recovery)}
      danger
      missing={missing}
      onClose={onClose}
      onConfirm={start}
    >
      <p>
        <strong class={Steps.some(givesUp) ? "wrong" : ""}>{recoveryLoss(recovery)}</strong>
      </p>
      <WhenLoaded of={loaded} rows={2}>
        {(all) => (
          <>
            {[...new Set(all.flatMap(({ lines }) => lines))].map((line) => (
              <p class="plan" key={line}>{line}</p>
            ))}
            <Warnings of={[...new Set(all.flatMap(({ warnings }) => warnings))]} />
          </>
        )}
      </WhenLoaded>
      {overwrite.field}
      <p>
        If you can bring back {Nodes.join(" and ")}{" "}
        with the data, do that instead: it loses nothing. Data that comes back later is kept, but is
        never merged.
      </p>
    </Dialog>
  );
}

async function plan(way: Way, signal: AbortSignal): Promise<Planned> {
  const { Kind, Names = [], At = "", Node = "", To, Aside } = way;
  const [name = ""] = Names;
  const [all, time] = [Names.join(", "), dateTime(Date.parse(At))];
  if (Kind === "backup" || Kind === "aside") {
    return await planRestore(Aside ? `${name}@${Aside}` : name, Aside ? Node : "", signal);
  }
  const { MayStillRun = [] } = await getJson<{ MayStillRun?: string[] }>(volumePath(name), signal);
  const warnings = MayStillRun.map((text) => inLocalTime(text));
  if (Kind === "copy") {
    const lines = [`${all}: fails over to the copy of ${time} on ${Node}.`];
    return { lines, warnings, requests: [[`${volumePath(name)}/use-copy`]] };
  }
  if (To) {
    const lines = [`${all}: the data that was left on ${Node} at ${time} moves to ${To}.`];
    return { lines, warnings, requests: [[`${volumePath(name)}/move`, { From: Node, To }]] };
  }
  const lines = [`${all}: starts ${Node ? `with the data that is on ${Node}` : "empty"}.`];
  return { lines, warnings, requests: Names.map((each) => [`${volumePath(each)}/reset`]) };
}

async function planRestore(name: string, node: string, signal: AbortSignal): Promise<Planned> {
  const query = new URLSearchParams({ volumes: JSON.stringify([name]), node });
  const { Restores, Problems } = await getJson<{ Restores: PlannedRestore[]; Problems: string[] }>(
    `/api/fleet/repository/restore-plan?${query}`,
    signal,
  );
  return {
    lines: Restores.map(({ Node, Parts }) =>
      `${Parts.map(({ Name }) => Name).join(", ")}: returns on ${Node}, from the ${
        node ? "data that was set aside at" : "backup of"
      } ${dateTime(Date.parse(Parts[0]!.Time))}.`
    ),
    warnings: [...Restores.flatMap(({ Warnings }) => Warnings), ...Problems],
    restores: Restores,
    // The dialog sends nothing without the consent.
    requests: Restores.map((
      { NodeID: Node, Parts, Overwrites },
    ) => [`${volumePath(Parts[0]!.Name)}/restore`, {
      Node,
      Parts,
      ...(Overwrites && { Overwrite: true }),
    }]),
  };
}
