import { readPasted, withoutSecretValues } from "../../core/stack/pasted.ts";
import { readProject } from "../../core/stack/pasted_project.ts";

/** Parses the compose files of requests. An agent does this in another process. */
export interface ComposeReader {
  readonly readPasted: typeof readPasted;
  readonly readProject: typeof readProject;
  readonly withoutSecretValues: typeof withoutSecretValues;
}

/** The reader of an API without an agent. It has no limits on memory and time. */
export const IN_PROCESS: ComposeReader = { readPasted, readProject, withoutSecretValues };
