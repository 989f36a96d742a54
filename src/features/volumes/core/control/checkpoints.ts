/** The records of volumes during a safe update. The feature `updates` does the work. */
import type { ControlContext } from "../../../../core/control/context.ts";
import { serviceOfSlot } from "../../../../core/data/task_data.ts";
import { nodeLevel } from "../../../../model/levels.ts";
import { timeText } from "../../../../model/meta.ts";
import type { ServiceSpec } from "../../../../model/service_spec.ts";
import { commonMounts, overlaps } from "../../../../model/task_data.ts";
import type { View } from "../../../../model/view.ts";
import { STACK_LEVEL } from "../../model/stack_backup.ts";
import type { StackPart } from "../../model/stack_backup.ts";
import { tooOld } from "../backups.ts";
import { folderAround, meantName, namesOf, stackHoldings, stackOf } from "../stack_data.ts";
import { withRestoreResult } from "./volume_job_ends.ts";
import { checkPresent, workingNode } from "./volume_jobs.ts";
import { findVolume } from "./volumes.ts";
import { checkIdle } from "../../../../core/data/reservation.ts";
import { release, reserve } from "./reservations.ts";

interface Reservation {
  readonly stack: string;
  readonly id: string;
  readonly parts: readonly StackPart[];
}

interface Checkpoints {
  /**
   * The data that `specs` write to. `elsewhere` names what no checkpoint can have, because other
   * services mount it or it is on a network file system.
   */
  dataOf(
    view: View,
    stack: string,
    specs: readonly ServiceSpec[],
  ): { parts: StackPart[]; elsewhere: string[] };
  meantName: typeof meantName;
  /** Keeps moves, copies, backups and restores away. @throws FleetError conflict, unavailable */
  reserve(context: ControlContext, wish: Reservation): void;
  /** From now on no task may use the data, and nodes may report other data in its place. */
  beginRestore(context: ControlContext, wish: Reservation): void;
  /** With `isRestored`, the data gets a new generation, as after every restore. */
  release(context: ControlContext, wish: Reservation, isRestored: boolean): void;
}

declare module "../../../../core/control/feature.ts" {
  interface ControlFeature {
    readonly checkpoints?: Checkpoints;
  }
}

export const checkpoints: Checkpoints = {
  meantName,
  dataOf(view, stack, specs) {
    const mounts = specs.flatMap(({ TaskTemplate }) => commonMounts(TaskTemplate));
    const written = new Set(mounts.filter(({ writes }) => writes).map(({ name }) => name));
    const onlyRead = new Set(mounts.map(({ name }) => name)).difference(written);
    const services = new Set(specs.map(({ Name }) => Name));
    // The nodes overlook a global service that only reads, such as a collector of logs.
    const foreign = [...view.all("service")].filter((one) => stackOf(one) !== stack)
      .flatMap(({ Spec }) =>
        commonMounts(Spec.TaskTemplate).filter(({ writes }) => writes || !Spec.Mode?.Global)
      )
      .map(({ name }) => name);
    const elsewhere = [...written].filter((name) =>
      foreign.some((other) => other === name || overlaps(other, name)) ||
      view.get("volume", name)?.Places.some(({ Shared }) => Shared)
    ).sort();
    const parts = stackHoldings(view, stack)
      .filter(({ name, slots }) =>
        written.has(name) || slots.some((slot) => services.has(serviceOfSlot(slot)))
      )
      .filter(({ name }) => !elsewhere.includes(name))
      .map(({ name: Name, slots: Slots, place: { NodeID } }) => ({ Name, NodeID, Slots }));
    const outer = namesOf(parts).filter((name) => !onlyRead.has(name));
    return {
      parts: parts.filter(({ Name }) => !onlyRead.has(Name) || folderAround(Name, outer)),
      elsewhere,
    };
  },
  reserve(context, wish) {
    const { tx } = context;
    for (const { Name, NodeID } of wish.parts) {
      const [volume, node] = [findVolume(tx, Name), workingNode(tx, NodeID, false)];
      if (nodeLevel(node, "volumes") < STACK_LEVEL) throw tooOld(node, "update stacks safely");
      checkPresent(tx, volume, NodeID);
      checkIdle(volume, "update");
    }
    mark(context, wish, false);
  },
  beginRestore: (context, wish) => mark(context, wish, true),
  release({ tx, nowMs }, { stack: Stack, id: ID, parts }, isRestored) {
    for (const { Name, NodeID, Slots } of isRestored ? parts : []) {
      const result = { ID, NodeID, At: timeText(nowMs), Stack };
      tx.update("volume", withRestoreResult(tx, findVolume(tx, Name), result, Slots));
    }
    release(tx, ID);
  },
};

function mark(
  { tx, nowMs }: ControlContext,
  { stack, id, parts }: Reservation,
  restores: boolean,
): void {
  const job = { ID: id, Kind: "update", Stack: stack, StartedAt: timeText(nowMs) } as const;
  reserve(tx, job, { parts, stopped: restores ? parts : [], restores });
}
