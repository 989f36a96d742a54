import { FleetError, withCause } from "../errors.ts";

export class TemplateError extends FleetError {
  /** @param mayQuote whether the message may repeat a part of the template */
  constructor(problem: string, readonly mayQuote = true) {
    super("invalid", withCause("bad template", problem));
  }
}
