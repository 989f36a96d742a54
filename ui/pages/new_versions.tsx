/** Takes newer versions of pinned tags: writes them into the stack's file, and opens the editor. */
import { useState } from "preact/hooks";
import {
  changeText,
  MAJOR_ADVICE,
  type ServiceUpdates,
  type Update,
  updateText,
} from "@/src/features/updates/newer_images/model/outdated.ts";
import { draftImages } from "../editor/draft_images.ts";
import { Dialog } from "../parts/basics.tsx";
import { currentFile, type StackRow } from "../stack_rows.ts";

interface Props {
  readonly stack: StackRow;
  readonly updates: readonly ServiceUpdates[];
  readonly onClose: () => void;
}

const imageOf = ({ Kind, Image, Digest, Change }: Update): string =>
  Kind === "digest" && Change!.Value.includes("@") ? `${Image}@${Digest}` : Image;

export function NewVersions({ stack, updates, onClose }: Props) {
  const [choices, setChoices] = useState<Readonly<Record<string, string>>>({});
  const rows = updates.flatMap(({ Service, Image, Updates }) => {
    const offered = Updates.filter(({ Change }) => Change);
    const usual = offered.findLast(({ Step, Undone }) => Step !== "major" && !Undone);
    const value = choices[Service] ?? (usual ? imageOf(usual) : "");
    const chosen = offered.find((one) => imageOf(one) === value);
    return offered.length > 0 ? [{ Service, Image, offered, chosen }] : [];
  });
  const images = rows.flatMap(({ Service, chosen }) =>
    chosen ? [[Service, imageOf(chosen)] as const] : []
  );
  const repo = stack.kept?.Repo;
  return (
    <Dialog
      title={`New versions of ${stack.name}`}
      confirm={repo ? "Done" : "Show the plan"}
      isResult={Boolean(repo)}
      keepOpen={!repo}
      wide
      missing={images.length > 0 || repo ? "" : "Choose a version."}
      onClose={onClose}
      onConfirm={async () => {
        if (!repo) await draftImages(stack.name, currentFile(stack)!, images);
      }}
    >
      {rows.map(({ Service, Image, offered, chosen }) => (
        <div key={Service}>
          <label class="field">
            {Service}
            <select
              value={chosen ? imageOf(chosen) : ""}
              onChange={(event) => setChoices({ ...choices, [Service]: event.currentTarget.value })}
            >
              <option value="">stays at {Image.slice(Image.lastIndexOf(":") + 1)}</option>
              {offered.map((one) => (
                <option key={imageOf(one)} value={imageOf(one)}>{updateText(one)}</option>
              ))}
            </select>
          </label>
          {repo && chosen && <p>To take it, {changeText(chosen.Change!)}.</p>}
        </div>
      ))}
      {rows.some(({ chosen }) => chosen?.Step === "major") && (
        <p>
          <strong>{MAJOR_ADVICE}</strong>
        </p>
      )}
      <p class="soft">
        {repo
          ? (
            <>
              This app comes from the repository {repo}, so commit the change there. With{" "}
              <a href={`#/stack/${stack.name}/update-settings`}>this setting</a>, each commit is a
              safe update.
            </>
          )
          : "The editor shows the changed file and its plan. Nothing changes before you press Deploy."}
      </p>
    </Dialog>
  );
}
