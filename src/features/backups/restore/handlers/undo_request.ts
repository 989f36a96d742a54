/** Handles a request to undo the restore of a whole stack. It needs no repository. */
import type { Backend } from "@/src/api/backend.ts";
import type { RestoreToUndo, UndoAnswer } from "../../records/model/former_state.ts";
import { findFormerState } from "../core/former_states.ts";
import { planUndo } from "../core/undo_plan.ts";
import { wholeAsideNames } from "./find_aside.ts";
import { previewRestore, startRestore } from "./restore_request.ts";
import { examineFiles } from "./staying_files.ts";

interface UndoRequest extends RestoreToUndo {
  readonly DryRun?: boolean | undefined;
  readonly Overwrite?: boolean | undefined;
}

/** @throws FleetError not-found, unavailable; conflict if the plan has problems */
export async function undoRestore(
  backend: Backend,
  request: UndoRequest,
  signal: AbortSignal,
): Promise<UndoAnswer> {
  const { value: former } = await backend.read((view) => findFormerState(view, request), signal);
  const nodeIds = [...new Set(former.Parts.map(({ NodeID }) => NodeID))];
  const aside = await wholeAsideNames(backend, nodeIds, former.At, signal);
  const { value: draft } = await backend.read(
    (view) => planUndo(view, former, { aside }, Date.now()),
    signal,
  );
  const found = await examineFiles(backend, draft.args.parts, draft.record, signal);
  const { value: { args, plan: answer }, stale } = await backend.read(
    (view) => planUndo(view, former, { aside, found }, Date.now()),
    signal,
  );
  const undo = { answer, args, stale };
  if (request.DryRun) return await previewRestore(backend, undo, signal);
  return await startRestore(backend, undo, request.Overwrite, signal);
}
