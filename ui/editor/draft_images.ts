import type { StackVersion } from "@/src/features/stacks/overview/listed_stack.model.ts";
import type { StackProject } from "@/src/model/stacks/stack_project.ts";
import { getJson } from "../api.ts";
import { draftKeyOf, keepDraft, readDraft } from "../draft.ts";
import { withEntries } from "./entries.ts";

/**
 * Writes images into the draft of a stack's files, and opens the editor.
 * @param images by the full name of each service
 * @throws Error if the files have no line for one of them
 */
export async function draftImages(
  stack: string,
  { Version: after, Overrides = [] }: StackVersion,
  images: readonly (readonly [string, string])[],
): Promise<void> {
  const { withImage } = await import("@/src/core/stack/write/with_image.ts");
  const [key, path] = [draftKeyOf(stack, ""), `/api/fleet/stacks/${stack}/versions/${after}`];
  const draft = readDraft(sessionStorage, key) ??
    { text: (await getJson<{ File: string }>(path)).File, after };
  let { text } = draft;
  let { Variables, Files } = draft.project ?? await getJson<StackProject>(`${path}/project`);
  // In the order in which files win. The empty name is the compose file.
  const included = Files.map(({ Name }) => Name).filter((name) => /\.ya?ml$/.test(name));
  const names = [...new Set([...Overrides.toReversed(), "", ...included])];
  for (const [service, image] of images) {
    const texts = names.map((name) =>
      name ? Files.find(({ Name }) => Name === name)?.Value ?? "" : text
    );
    const edit = withImage(texts, service.slice(stack.length + 1), image);
    if (!edit) {
      throw new Error(
        `${service} has no image of its own in the file: edit the app, and write ${image}.`,
      );
    }
    if ("Variable" in edit) {
      Variables = withEntries(Variables, [{ Name: edit.Variable, Value: edit.Value }]);
    } else if (names[edit.index]) {
      Files = Files.map((one) =>
        one.Name === names[edit.index] ? { ...one, Value: edit.text } : one
      );
    } else text = edit.text;
  }
  keepDraft(sessionStorage, key, { ...draft, text, project: { Variables, Files } });
  location.hash = `#/stack/${stack}/edit`;
}
