/** Asks before a file or folder of a backup goes back in its place, and shows the result. */
import { useState } from "preact/hooks";
import { resultLines } from "@/src/features/backups/files/model/put_words.ts";
import type { PathRestoreAnswer } from "@/src/features/backups/files/model/backup_files.ts";
import { send } from "../api.ts";
import { Failure, Name } from "../parts/basics.tsx";

interface Props {
  readonly api: string;
  readonly backup: string;
  readonly path: string;
  readonly onClose: () => void;
}

export function PutBack({ api, backup, path, onClose }: Props) {
  const [isBusy, setBusy] = useState(false);
  const [answer, setAnswer] = useState<PathRestoreAnswer>();
  const [failure, setFailure] = useState("");
  const restore = () => {
    setBusy(true);
    setFailure("");
    send<PathRestoreAnswer>("POST", `${api}/restore-path`, { Path: path, Backup: backup })
      .then(setAnswer, (error) => setFailure(error.message))
      .finally(() => setBusy(false));
  };
  return (
    <>
      <div role="status">
        {answer
          ? resultLines(answer, false).map((line) => (
            <p key={line}>
              <Name of={line} />
            </p>
          ))
          : (
            <p class="plan">
              <Name of={path} />{" "}
              goes back in its place while the app runs. Files that it replaces are set aside, and
              files that the backup lacks stay.
            </p>
          )}
      </div>
      {failure && <Failure message={failure} />}
      <p class="chips">
        {!answer && (
          <button type="button" class="primary" disabled={isBusy} onClick={restore}>
            {isBusy ? "Working…" : "Put back"}
          </button>
        )}
        <button type="button" disabled={isBusy} onClick={onClose}>Back to the files</button>
      </p>
    </>
  );
}
