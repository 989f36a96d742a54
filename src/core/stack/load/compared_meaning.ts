/**
 * The text by which a client and the manager check that they have read the same stack from the
 * person's files.
 */
import { mapValues } from "../../../base/records.ts";
import { desiredStack } from "../convert/desired.ts";
import type { StackFile } from "../stack_file.ts";
import { meaning } from "./pasted.ts";

/**
 * A text that is equal for two files if they describe the same stack.
 * @param sentApart the keys of the configs whose data the client sends beside the files. That data
 *   does not count, because the manager's parse has it only if the files happen to include it.
 * @throws FleetError invalid
 */
export function comparedMeaning(
  stack: string,
  file: StackFile,
  sentApart: readonly string[],
): string {
  const configs = mapValues(file.configs, (entry, key) => {
    if (!sentApart.includes(key) || entry.external) return entry;
    const { file: _file, environment: _environment, ...rest } = entry;
    return { ...rest, content: "" };
  });
  return meaning(desiredStack(stack, { ...file, configs }));
}
