import { FleetError } from "@/src/base/errors.ts";
import type { PartResult } from "@/src/features/volumes/replace/model/replacement.ts";
import { decodeArgs } from "@/src/model/calls/node_call.ts";
import { REPLACE_CALLS } from "@/src/features/volumes/replace/model/replace_calls.ts";

/** A node's answers to `data-replace`, on a disk with room for what `kept` says. */
export class FakeDisk {
  kept: PartResult["kept"] = "whole";
  /** The backup repository that the last request has named. */
  repository: string | undefined;
  added: PartResult["added"];
  spared: PartResult["spared"];
  /** The job and name of each part between the steps `complete` and `replace`. */
  readonly #untouched = new Set<string>();

  isUntouched(query: URLSearchParams, node = ""): boolean {
    const { at, names } = decodeArgs(REPLACE_CALLS["data-untouched"], query);
    return names.every((name) => this.#untouched.has(`${node} ${at} ${name}`));
  }

  answer(query: URLSearchParams, node = ""): PartResult[] {
    const { step, request } = decodeArgs(REPLACE_CALLS["data-replace"], query);
    const { kept, added, spared } = this;
    this.repository = request.repository;
    if (step === "drop") return [];
    if (kept === "nothing" && step !== "plan" && !request.mayOverwrite) {
      throw new FleetError("invalid", "no room without --overwrite");
    }
    for (const key of request.parts.map(({ name }) => `${node} ${request.at} ${name}`)) {
      if (step === "complete") this.#untouched.add(key);
      if (step === "replace") this.#untouched.delete(key);
    }
    const room = kept !== "whole" && { room: { needed: 3e9, free: 1e9 } };
    return request.parts.map(({ name }) => ({
      name,
      bytes: 10,
      kept,
      ...room,
      ...(added && { added }),
      ...(spared && { spared }),
    }));
  }
}
