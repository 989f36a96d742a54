import { FleetError } from "../../src/base/errors.ts";
import { BACKUP_CALLS } from "../../src/features/volumes/model/backup_calls.ts";
import type { PartResult } from "../../src/features/volumes/model/replacement.ts";
import { decodeArgs } from "../../src/model/node_call.ts";

/** A node's answers to `data-replace`, on a disk with room for what `kept` says. */
export class FakeDisk {
  kept: PartResult["kept"] = "whole";
  /** The backup repository that the last request has named. */
  repository: string | undefined;

  answer(query: URLSearchParams): PartResult[] {
    const { step, request } = decodeArgs(BACKUP_CALLS["data-replace"], query);
    const { kept } = this;
    this.repository = request.repository;
    if (step === "drop") return [];
    if (kept === "nothing" && step !== "plan" && !request.mayOverwrite) {
      throw new FleetError("invalid", "no room without --overwrite");
    }
    const room = kept !== "whole" && { room: { needed: 3e9, free: 1e9 } };
    return request.parts.map(({ name }) => ({ name, bytes: 10, kept, ...room }));
  }
}
