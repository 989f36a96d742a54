/**
 * Compares the manager's parse of the person's files with the digest of what the client has read.
 * Away from their folder the files can mean something else, as when a variable was left out to keep
 * it secret.
 */
import { digestOf } from "@/src/base/digest.ts";
import { comparedMeaning } from "@/src/core/stack/load/compared_meaning.ts";
import { neededServices, type Needs } from "@/src/core/stack/load/unread_files.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { PastedProject } from "@/src/core/stack/load/pasted_project.ts";
import type { Meaning } from "../../request/request.model.ts";

/** The files do not give the stack that the client has read. It then sends them in another form. */
export class OtherMeaningError extends FleetError {
  constructor(stack: string, options?: ErrorOptions) {
    const sentence =
      `the files of ${stack} mean something else away from their folder: send them as one merged file`;
    super("invalid", sentence, options);
  }
}

/**
 * Returns the result of `parse` if it describes the same stack as the client has read.
 * @param meaning the client's digest, with the services and configs that the digest covers
 * @param starting the services that the request starts; undefined means all
 * @param parse parses the request's files. The services in its argument must have their env files.
 * @throws OtherMeaningError
 */
export async function parseWithMeaning(
  stack: string,
  meaning: Meaning,
  starting: Needs | undefined,
  parse: (needs: Needs) => Promise<PastedProject>,
): Promise<PastedProject> {
  let parsed: PastedProject;
  let text: string;
  try {
    // The version must have the files of all these services, because an edit may start them later.
    parsed = await parse({ services: meaning.Services, noDeps: true });
    text = comparedMeaning(stack, parsed.file, meaning.Configs);
  } catch (cause) {
    // The client has parsed the same project, so this failure comes from the form that it has sent.
    throw new OtherMeaningError(stack, { cause });
  }
  const hasAllFiles = neededServices(parsed.file, starting)
    .every((key) => meaning.Services.includes(key));
  const digest = await digestOf(text);
  if (!hasAllFiles || digest !== meaning.Digest) throw new OtherMeaningError(stack);
  return parsed;
}
