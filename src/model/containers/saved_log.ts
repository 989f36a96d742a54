/**
 * A node saves the end of a container's log when it removes the container, so that people can still
 * read why a task failed. This file has the list entry of such a log, and its limits.
 */
import { bool, type Infer, int, obj, str } from "../json.ts";

/** The end of a removed container's log, as its node lists it. */
export const SavedLog = obj({
  Task: str,
  ServiceID: str,
  Service: str,
  /** Empty outside a stack. */
  Stack: str,
  /** Set if the container had a terminal. Its log then lacks Docker's stream headers. */
  Tty: bool,
  SavedMs: int,
});
export type SavedLog = Infer<typeof SavedLog>;

/** A node saves this much of a container's log. */
export const MAX_SAVED_LINES = 1_000;
export const MAX_SAVED_BYTES = 256 * 1024;
