/**
 * Away from their folder, the person's own compose files can describe another stack. The manager
 * finds that out by the request's `Meaning`, and the client then sends one merged text.
 */
import type { DeployAnswer, DeployRequest } from "../request/request.model.ts";
import type { FileEnvironment } from "../read/client/file_context.ts";
import { onDisk } from "../read/client/files_on_disk.ts";
import type { StackInput } from "../read/client/stack_input.ts";

type Submit = (request: DeployRequest) => Promise<DeployAnswer>;

/** Wraps `submit` for requests that are made from `input`. Once merged, they all stay merged. */
export function withMeaningCheck(env: FileEnvironment, input: StackInput, submit: Submit): Submit {
  let merged: StackInput | undefined;
  return async (request) => {
    if (!merged) {
      const answer = await submit(request);
      if (!answer.HasOtherMeaning) return answer;
      merged = input.merged();
    }
    return await submit(await withMergedText(env, merged, request));
  };
}

async function withMergedText(
  env: FileEnvironment,
  merged: StackInput,
  { Meaning: _meaning, Project: _project, ...request }: DeployRequest,
): Promise<DeployRequest> {
  const { Overrides: _overrides, OnDisk: unmergedOnDisk, ...folder } = request.Folder!;
  return {
    ...request,
    File: merged.request.File,
    Folder: { ...folder, ...(unmergedOnDisk && { OnDisk: await onDisk(env, merged) }) },
    Warnings: [...new Set([...merged.request.Warnings ?? [], ...request.Warnings ?? []])],
  };
}
