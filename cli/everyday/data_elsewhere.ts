import { FleetError } from "@/src/base/errors.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { slotsOf } from "@/src/features/volumes/listing/left_behind.model.ts";
import { ownLabel } from "@/src/model/labels/own_labels.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import { VOLUMES_LABEL } from "@/src/model/data/volume.ts";
import type { ListedVolume } from "@/src/features/volumes/inventory/volume_list.model.ts";

/**
 * Refuses to tie a service to a node while its data is on another one, unless its label lets it
 * start without the data.
 * @throws FleetError conflict
 */
export function checkDataIsOn(
  node: { readonly id: string; readonly name: string },
  { Name = "", Labels, TaskTemplate }: ServiceSpec,
  rows: readonly ListedVolume[],
): void {
  if (ownLabel(Labels, VOLUMES_LABEL) === "anywhere") return;
  const isOwn = (slot: string) => slot.slice(0, slot.lastIndexOf(".")) === Name;
  const row = rows.find((row) =>
    row.NodeID !== node.id && slotsOf(row).some((slot) => isOwn(slot) && !row.Spare?.includes(slot))
  );
  if (!row) return;
  const where = `${Name} needs ${dataTitle(row.Name)} on ${row.Node}`;
  if (!row.Available) {
    throw new FleetError("conflict", `${where}, which is not available: see fleet doctor`);
  }
  const from = rows.some((other) => other !== row && other.Name === row.Name)
    ? `--from ${shellWord(row.Node)} `
    : "";
  // An earlier `restart --node` has left a constraint, which would forbid the move.
  const unpin = (TaskTemplate?.Placement?.Constraints ?? [])
    .filter((text) => /^node\.id\b/.test(text))
    .map((text) =>
      `fleet service update --constraint-rm ${shellWord(text)} ${shellWord(Name)} && `
    );
  throw new FleetError(
    "conflict",
    `${where}; move the data, and the service follows: ${unpin.join("")}fleet volume move ${from}${
      shellWord(row.Name)
    } ${shellWord(node.name)}`,
  );
}
