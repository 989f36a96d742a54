import { FleetError } from "../../../base/errors.ts";
import { readPaths } from "./read_paths.ts";
import type { ProjectPaths } from "./read_paths.ts";
import { desiredStack } from "../../../core/stack/desired.ts";
import type { DesiredStack } from "../../../core/stack/desired.ts";
import type { Lookup } from "../../../core/stack/interpolate.ts";
import { checkStackName } from "../../../core/stack/naming.ts";
import { keptText } from "../../../core/stack/pasted.ts";
import type { StackFile } from "../../../core/stack/stack_file.ts";
import { withSources } from "./build.ts";
import type { FileContext } from "./file_context.ts";
import { readCompose } from "./read_compose.ts";
import type { ComposeFlags } from "./read_compose.ts";

/** What a deployment takes from a stack's files. */
export interface StackInput {
  readonly mounted?: ProjectPaths | undefined;
  /** Without `mounted`, only its services with `build:` and its secrets are used. */
  readonly file: StackFile;
  readonly desired: DesiredStack;
  readonly lookup: Lookup;
  /** The services that are left out because of their profiles. */
  readonly inactive?: readonly string[] | undefined;
  /** The compose text that the cluster keeps. */
  readonly kept: () => Promise<string>;
  /** The warnings that reading the files has printed, for the deployment's record. */
  readonly warnings?: readonly string[];
}

/** Reads a stack's files, without a request to the cluster. @throws FleetError invalid */
export async function readStackInput(
  given: FileContext,
  name: string | undefined,
  flags: ComposeFlags & { readonly build?: boolean },
): Promise<StackInput> {
  const warnings: string[] = [];
  const context: FileContext = {
    ...given,
    warn(line) {
      warnings.push(line);
      given.warn(line);
    },
  };
  if (name !== undefined) checkStackName(name);
  const { lookup, texts, file: whole, project, inactive, ...read } = await readCompose(
    context,
    flags,
    {
      stack: name,
    },
  );
  const file = await withSources(context, whole, flags.build ?? true);
  const stack = name ?? project ?? file.name ?? (lookup("COMPOSE_PROJECT_NAME") || undefined);
  if (stack === undefined) {
    throw new FleetError(
      "invalid",
      "name the stack on the command line, or with name: in the file",
    );
  }
  checkStackName(stack);
  const desired = desiredStack(stack, file);
  const mounted = await readPaths(context.env, file, read);
  return {
    file,
    desired,
    mounted,
    lookup,
    inactive,
    warnings,
    kept: () => keptText(stack, texts, file),
  };
}
