import { sentenceOf, type Wait } from "../../model/tasks/wait.ts";
import { TemporaryError } from "./controller.ts";

/** The node holds back a start. The step is retried, and the task's status has the reason. */
export class HeldError extends TemporaryError {
  constructor(readonly wait: Wait) {
    super(sentenceOf(wait));
  }
}
