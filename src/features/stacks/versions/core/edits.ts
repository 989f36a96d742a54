/**
 * Records the edits of a stack's services, so that a later deployment can warn before it undoes
 * one. Each service has at most one `Edit`, in which a direct change has no `Version`.
 */
import { specDifferences } from "@/src/core/stack/plan/differences.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { rolledBack, STOPPED } from "@/src/model/services/stopped.ts";
import { isCronjob } from "@/src/model/services/schedule_labels.ts";
import { currentDeployment } from "../model/stack_lookups.ts";
import type { Edit } from "../../records/model/stack.ts";
import { stackOf } from "../../records/core/stack_services.ts";

/** The fields of each service that an edit of the stored file changes. */
export type FileEdits = Readonly<Record<string, readonly string[]>>;

export type FieldChange = Edit["Changes"][number];

/** The field name of a change that adds or removes the service. */
export const WHOLE_SERVICE = "";
const MAX_CHANGES = 100;

export const isDirect = ({ Version }: FieldChange): boolean => !Version;

/**
 * The fields of `current` that a deployment of `deployed` would change back. Restarts, stops and
 * scaling by load are not among them, because a deployment keeps these.
 */
function changedFields(deployed: ServiceSpec, current: ServiceSpec): string[] {
  const redeployed = rolledBack(deployed, current);
  // A restart raises `ForceUpdate`. Under swarm-cronjob's labels, each run changes `Mode`. The mark
  // of a stop stays on a service that a person has scaled up since.
  return specDifferences(redeployed, current)
    .map(({ field }) => field)
    .filter((field) => field !== `Labels.${STOPPED}`)
    .filter((field) => field !== "ForceUpdate" && !(field === "Mode" && isCronjob(current)));
}

/** Replaces the service's record. A record without changes is removed. */
function saveEdit(
  tx: Transaction,
  edit: Pick<Edit, "ID" | "Stack" | "Deployed" | "Changes">,
): void {
  const stored = tx.get("edit", edit.ID);
  if (edit.Changes.length === 0) {
    if (stored) tx.remove("edit", edit.ID);
    return;
  }
  const fields = { ...edit, Changes: edit.Changes.slice(-MAX_CHANGES) };
  if (stored) {
    const { Deployed: _, LastImage: __, ...kept } = stored;
    tx.update("edit", { ...kept, ...fields });
  } else {
    tx.create("edit", fields);
  }
}

/**
 * Notes a person's direct update or removal of a deployed service, after it was made.
 * @param before the service before that change
 */
export function noteEdit(tx: Transaction, before: Service, Author: string): void {
  const Stack = stackOf(before);
  if (before.OneOff || !currentDeployment(tx, Stack)) return;
  const ID = before.Spec.Name ?? "";
  // `Deployed` is the spec that the last deployment has left. The first direct change records it.
  const { Deployed = before.Spec, Changes: earlier = [] } = tx.get("edit", ID) ?? {};
  const fileEdits = earlier.filter((change) => !isDirect(change));
  const earlierDirect = earlier.filter(isDirect);
  const current = tx.get("service", before.ID)?.Spec;
  if (!current) {
    // The service was removed. A change of its image still matters, because its data stays.
    const imageChanges = earlierDirect.filter(({ Field }) => Field === "Image");
    const removal = { Field: WHOLE_SERVICE, Author };
    saveEdit(tx, { ID, Stack, Changes: [...fileEdits, ...imageChanges, removal] });
    noteRemoval(tx, before);
    return;
  }

  // A field keeps its earlier author, unless this update has changed it again.
  const justChanged = changedFields(before.Spec, current);
  const direct = changedFields(Deployed, current).map((Field) => {
    if (justChanged.includes(Field)) return { Field, Author };
    return earlierDirect.find((change) => change.Field === Field) ?? { Field, Author };
  });
  const Changes = [...fileEdits, ...direct];
  saveEdit(tx, { ID, Stack, Changes, ...(direct.length > 0 && { Deployed }) });
}

/**
 * Notes the image of a service that is removed, if it has a record. A direct change may have given
 * it an image that no version has, and its data may need that image.
 */
export function noteRemoval(tx: Transaction, { Spec }: Service): void {
  const edit = tx.get("edit", Spec.Name ?? "");
  if (!edit) return;
  tx.update("edit", { ...edit, LastImage: Spec.TaskTemplate?.ContainerSpec?.Image ?? "" });
}

/**
 * Whether a removed service has run an image that the person's files lack. Its data stays, so its
 * record must last until it is deployed again.
 */
const hasNewerImage = ({ LastImage, Changes }: Edit): boolean =>
  !!LastImage && Changes.some(({ Field }) => Field === "Image");

/**
 * Updates the records after a deployment, which has overwritten the direct changes of its services
 * `names`.
 * - A deployment of the stored file passes the fields that it has changed as `edits`. They are
 *   recorded for `author` and the version `number`.
 * - A deployment from the person's own files has no `edits`. It also ends the earlier edits of the
 *   stored file.
 */
export function updateEditsAfterDeployment(
  tx: Transaction,
  Stack: string,
  { names, author, number, edits }: {
    readonly names: readonly string[];
    readonly author: string;
    readonly number: number;
    readonly edits: FileEdits | undefined;
  },
): void {
  // The records of services that no longer exist are settled too.
  const removed = [...tx.all("edit")]
    .filter((edit) => edit.Stack === Stack && !hasNewerImage(edit))
    .map(({ ID }) => ID)
    .filter((name) => !tx.byName("service", name));
  for (const name of new Set([...names, ...removed, ...Object.keys(edits ?? {})])) {
    const fields = edits?.[name] ?? [];
    const earlier = edits ? tx.get("edit", name)?.Changes ?? [] : [];
    // Only earlier edits of the stored file last, and only for fields that are not edited again.
    const lasting = earlier.filter((change) => !isDirect(change) && !fields.includes(change.Field));
    const added = fields.map((Field) => ({ Field, Author: author, Version: number }));
    saveEdit(tx, { ID: name, Stack, Changes: [...lasting, ...added] });
  }
}
