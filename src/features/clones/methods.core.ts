/** The control methods of clones and proofs. */
import type { Handlers } from "@/src/core/control/feature.ts";
import { type ApplyCall, applyClone, type StartCall, startClone } from "./making/core/clone_job.ts";
import { openClone } from "./open_clone.core.ts";
import {
  type DeletedCall,
  expireLeftover,
  recordDeleted,
  requestRemoval,
} from "./removal/remove_clone.core.ts";
import {
  finishProof,
  type PlaceCall,
  placeProof,
  type ProofRequest,
  startProof,
  type Verdict,
} from "./proofs/core/proof_job.ts";

interface Methods {
  "clone.start": { args: StartCall; result: { id: string } };
  /** Does nothing if the job has ended. */
  "clone.apply": { args: ApplyCall; result: null };
  "clone.open": { args: { name: string }; result: null };
  /** Removes a clone with all its data. */
  "clone.remove": { args: { name: string }; result: null };
  "clone.deleted": { args: DeletedCall; result: null };
  "clone.expire": { args: { name: string }; result: null };
  "proof.start": { args: ProofRequest; result: { id: string } };
  "proof.place": { args: PlaceCall; result: null };
  "proof.finish": { args: { id: string; verdict: Verdict }; result: null };
}

declare module "@/src/core/control/methods.ts" {
  interface ControlMethods extends Methods {}
}

export const methods: Handlers<keyof Methods> = {
  "clone.start": startClone,
  "clone.apply": applyClone,
  "clone.open": openClone,
  "clone.remove": requestRemoval,
  "clone.deleted": recordDeleted,
  "clone.expire": expireLeftover,
  "proof.start": startProof,
  "proof.place": placeProof,
  "proof.finish": finishProof,
};
