import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { ListedVolume } from "@/src/features/volumes/inventory/volume_list.model.ts";
import type { BackupPlan, KeepRules } from "@/src/model/data/volume_backup.ts";
import {
  DEFAULT_KEEP,
  keepText,
  NO_RULES_TEXT,
} from "@/src/features/backups/schedules/keep_words.model.ts";
import type { PlannedRestore } from "@/src/features/backups/records/model/snapshot.ts";
import {
  type MoveBack,
  moveBackText,
  type PutBack,
} from "@/src/features/volumes/kept/kept_tree.model.ts";
import { NEVER } from "@/src/features/backups/records/model/stack_backup.ts";
import { getJson, send } from "../api.ts";
import { dateTime } from "../format.ts";
import { useLoaded, useStore } from "../hooks.ts";
import { Dialog, Warnings, WhenLoaded } from "../parts/basics.tsx";
import { Field, useForm } from "../parts/field.tsx";
import { SET_ASIDE, useOverwrite } from "./overwrite.tsx";
import { volumePath } from "./paths.ts";
import { BringFilesBack } from "./put_back.tsx";

interface Props {
  readonly name: string;
  readonly onClose: () => void;
}

export function BackUp({ name, data, onClose }: Props & { data: readonly ListedVolume[] }) {
  const places = data.filter(({ Available }) => Available).sort((a, b) =>
    b.Tasks.length - a.Tasks.length
  );
  const [node, setNode] = useState(places[0]?.NodeID ?? "");
  return (
    <Dialog
      title={`Back up ${name}`}
      confirm="Back up"
      missing={node ? "" : "No machine that answers has the data."}
      onClose={onClose}
      onConfirm={() => send("POST", `${volumePath(name)}/backup`, { Node: node })}
    >
      <label class="field">
        The data on
        <select value={node} onChange={(event) => setNode(event.currentTarget.value)}>
          {places.map(({ NodeID, Node, Tasks }) => (
            <option key={NodeID} value={NodeID}>{Node} ({Tasks.join(", ") || "not in use"})</option>
          ))}
        </select>
      </label>
      <p class="plan">Tasks that use the data may pause while it is read.</p>
    </Dialog>
  );
}

const RULES = ["Last", "Hourly", "Daily", "Weekly", "Monthly", "Yearly"] as const;

export interface TypedPlan {
  /** Empty for none. */
  readonly Schedule: string;
  readonly Zone: string;
  readonly Keep: KeepRules;
}

/** Only a new schedule gets rules preselected, so a change of the hour deletes no backups. */
export function PlanBackups(
  {
    name,
    plan,
    onClose,
    children,
    save = (body) => send("POST", `${volumePath(name)}/plan-backups`, body),
  }: Props & {
    plan: BackupPlan | undefined;
    save?: (body: TypedPlan) => Promise<void>;
    children?: ComponentChildren;
  },
) {
  const [times, field] = useForm({
    Schedule: plan?.Schedule === NEVER ? "" : plan?.Schedule ?? "0 3 * * *",
    Zone: plan?.Zone ?? (plan?.Schedule ? "UTC" : Intl.DateTimeFormat().resolvedOptions().timeZone),
  });
  const shown = plan?.Keep ?? (plan?.Schedule === undefined ? DEFAULT_KEEP : {});
  const [counts, count] = useForm(
    Object.fromEntries(RULES.map((rule) => [rule, String(shown[rule] ?? "")])) as Record<
      typeof RULES[number],
      string
    >,
  );
  const Keep = Object.fromEntries(RULES.map((rule) => [rule, Number(counts[rule])]));
  const Schedule = times.Schedule.trim();
  return (
    <Dialog
      title={`Schedule backups of ${name}`}
      confirm="Save"
      wide
      missing={RULES.every((rule) => /^\d*$/.test(counts[rule])) ? "" : "Enter whole numbers."}
      onClose={onClose}
      onConfirm={() => save({ Schedule, Zone: times.Zone, Keep })}
    >
      {children}
      <div class="form">
        <Field label="Schedule (empty for none)" {...field("Schedule")} />
        <Field label="Time zone" {...field("Zone")} />
      </div>
      {Schedule === "" && <p class="wrong">The scheduled backups of {name} end.</p>}
      <p class="soft">
        <code>0 3 * * *</code> is each night at 3:00. <code>@every 6h</code> works too.
      </p>
      <h3>Number of backups to keep</h3>
      <div class="form">
        {RULES.map((rule) => <Field key={rule} label={rule} {...count(rule)} />)}
      </div>
      <p class="plan">
        {Object.values(Keep).some(Boolean)
          ? "Backups that no rule keeps are deleted, also those that exist now. To keep all, empty these fields."
          : `Without a number, ${NO_RULES_TEXT}. A usual choice is ${keepText(DEFAULT_KEEP)}.`}
      </p>
    </Dialog>
  );
}

interface Plan {
  readonly MoveBack?: MoveBack;
  readonly PutBack?: PutBack;
  readonly Restores: readonly PlannedRestore[];
  readonly Problems: readonly string[];
}

/** Without a snapshot, `name` is the id of data that was set aside. */
export function Restore(
  { name, snapshot = "", on = "", onClose, onStart }: Props & {
    snapshot?: string;
    on?: string;
    onStart?: () => void;
  },
) {
  const [node, setNode] = useState(on);
  const nodes = useStore().list("node").filter(({ state }) => state === "ready");
  const query = String(new URLSearchParams({ volumes: JSON.stringify([name]), snapshot, node }));
  const loaded = useLoaded(query, async (signal) => ({
    query,
    ...await getJson<Plan>(`/api/fleet/repository/restore-plan?${query}`, signal),
  }));
  // The last plan stays on the screen while the next one loads, and must not be started.
  const restores = loaded.kind === "there" && loaded.value.query === query
    ? loaded.value.Restores
    : [];
  const overwrite = useOverwrite(restores);
  const start = async () => {
    for (const { NodeID: Node, Parts, Overwrites } of restores) {
      await send("POST", `${volumePath(Parts[0]!.Name)}/restore`, {
        Node,
        Parts,
        ...(Overwrites && overwrite.body),
      });
    }
    onStart?.();
  };
  if (loaded.kind === "there" && loaded.value.MoveBack) {
    return <BringBack name={name} move={loaded.value.MoveBack} onClose={onClose} />;
  }
  if (loaded.kind === "there" && loaded.value.PutBack) {
    return <BringFilesBack tree={loaded.value.PutBack} onClose={onClose} />;
  }
  return (
    <Dialog
      title={`Restore ${name}`}
      confirm="Replace the data"
      danger
      missing={restores.length > 0 ? overwrite.missing : "There is no plan for this restore yet."}
      onClose={onClose}
      onConfirm={start}
    >
      {on === "" && nodes.length > 1 && (
        <label class="field">
          On the machine
          <select value={node} onChange={(event) => setNode(event.currentTarget.value)}>
            <option value="">where the data is, or a free machine if it is lost</option>
            {nodes.map(({ id, name }) => <option key={id} value={id}>{name}</option>)}
          </select>
        </label>
      )}
      <WhenLoaded of={loaded} rows={2}>
        {({ Restores, Problems }) => (
          <>
            {Restores.flatMap(({ Node, Parts }) =>
              Parts.map(({ Name, Time, Slots }) => (
                <p class="plan" key={Node + Name}>
                  {Name}
                  {Slots.length > 0 && ` of ${Slots.join(", ")}`} on {Node} returns to{" "}
                  {dateTime(Date.parse(Time))}.
                </p>
              ))
            )}
            <Warnings of={[...Restores.flatMap((one) => one.Warnings), ...Problems]} />
          </>
        )}
      </WhenLoaded>
      <p>
        Its tasks stop, and start again with the restored data.
      </p>
      {overwrite.field || <p>{SET_ASIDE}</p>}
    </Dialog>
  );
}

/** Data that was left behind comes back by a move. */
function BringBack({ name, move, onClose }: Props & { move: MoveBack }) {
  const { Names, From, To } = move;
  return (
    <Dialog
      title={`Restore ${name}`}
      confirm="Replace the data"
      danger
      onClose={onClose}
      onConfirm={() => send("POST", `${volumePath(Names[0]!)}/move`, { From, To })}
    >
      <p class="plan">{moveBackText(move)}</p>
    </Dialog>
  );
}

export function CancelJob({ name, kind, onClose }: Props & { kind: string }) {
  return (
    <Dialog
      title={`Stop the ${kind} of ${name}`}
      confirm="Stop"
      onClose={onClose}
      onConfirm={() => send("POST", `${volumePath(name)}/cancel-job`)}
    >
      <p class="plan">The data and the earlier backups stay as they are.</p>
    </Dialog>
  );
}
