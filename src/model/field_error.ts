import { FleetError } from "../base/errors.ts";

/** A refusal of one field of a spec. A compose file shows `problem` at its own key for the field. */
export class FieldError extends FleetError {
  constructor(readonly field: string, readonly problem: string, message = `${field}: ${problem}`) {
    super("invalid", message);
  }
}

/** @throws FieldError */
export function badField(field: string, problem: string): never {
  throw new FieldError(field, problem);
}
