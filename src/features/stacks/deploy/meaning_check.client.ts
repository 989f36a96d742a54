/**
 * Checks on the client whether the person's own compose files describe the same stack away from
 * their folder. The manager parses them anyway, so this runs only if its digest differs from the
 * request's `Meaning`.
 */
import type { DeployAnswer, DeployRequest } from "../request/request.model.ts";
import type { FileEnvironment } from "../read/client/file_context.ts";
import { onDisk } from "../read/client/files_on_disk.ts";
import type { StackInput } from "../read/client/stack_input.ts";

type Submit = (request: DeployRequest) => Promise<DeployAnswer>;

/**
 * Wraps `submit` for requests that are made from `input`. If the manager finds another digest, the
 * client parses the files again, chooses between them and the merged text, and repeats the request.
 * Later requests use the same choice.
 */
export function withMeaningCheck(env: FileEnvironment, input: StackInput, submit: Submit): Submit {
  let checked: StackInput | undefined;
  return async (request) => {
    if (!checked) {
      const answer = await submit(request);
      if (!answer.HasOtherMeaning) return answer;
      checked = await input.checked();
    }
    return await submit(await withFilesOf(env, checked, request));
  };
}

/** The request without its digest, and with the merged text if the check has chosen that. */
async function withFilesOf(
  env: FileEnvironment,
  checked: StackInput,
  { Meaning: _meaning, ...request }: DeployRequest,
): Promise<DeployRequest> {
  // The files can pass the check here, because another release can compute another digest for them.
  if (!checked.isMerged) return request;
  const { Project: _project, ...rest } = request;
  const { Overrides: _overrides, OnDisk: unmergedOnDisk, ...folder } = request.Folder!;
  return {
    ...rest,
    File: checked.request.File,
    Folder: { ...folder, ...(unmergedOnDisk && { OnDisk: await onDisk(env, checked) }) },
    Warnings: [...new Set([...checked.request.Warnings ?? [], ...request.Warnings ?? []])],
  };
}
