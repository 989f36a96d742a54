/** Asks before single files go back in their place, from a backup or from a kept tree. */
import { useState } from "preact/hooks";
import { type PutAnswer, resultLines } from "@/src/features/backups/files/backup_files.model.ts";
import type { PutBack as KeptFiles } from "@/src/features/volumes/kept/kept_tree.model.ts";
import { send } from "../api.ts";
import { useLoaded } from "../hooks.ts";
import { Dialog, Failure, Name, WhenLoaded } from "../parts/basics.tsx";
import { volumePath } from "./paths.ts";

interface Props {
  readonly api: string;
  readonly backup: string;
  readonly path: string;
  readonly onClose: () => void;
}

const putKept = (id: string, Node: string, DryRun = false) =>
  send<PutAnswer>("POST", `${volumePath(id)}/put-back`, { Node, DryRun });

function Result({ of, isDryRun = false }: { of: PutAnswer; isDryRun?: boolean }) {
  return (
    <>
      {resultLines(of, isDryRun).map((line) => (
        <p key={line}>
          <Name of={line} />
        </p>
      ))}
    </>
  );
}

export function PutBack({ api, backup, path, onClose }: Props) {
  const [isBusy, setBusy] = useState(false);
  const [answer, setAnswer] = useState<PutAnswer>();
  const [failure, setFailure] = useState("");
  const follow = (request: Promise<PutAnswer>) => {
    setBusy(true);
    setFailure("");
    request.then(setAnswer, (error) => setFailure(error.message)).finally(() => setBusy(false));
  };
  const restore = () => follow(send("POST", `${api}/restore-path`, { Path: path, Backup: backup }));
  return (
    <>
      <div role="status">
        {answer ? <Result of={answer} /> : (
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
        {answer?.KeptID && (
          <button
            type="button"
            disabled={isBusy}
            onClick={() => follow(putKept(answer.KeptID!, answer.Node))}
          >
            Bring back the former files
          </button>
        )}
        <button type="button" disabled={isBusy} onClick={onClose}>Back to the files</button>
      </p>
    </>
  );
}

/** The dialog for the files that an earlier "Put back" has replaced. */
export function BringFilesBack(
  { tree: { ID, NodeID }, onClose }: { tree: KeptFiles; onClose: () => void },
) {
  const planned = useLoaded(ID, () => putKept(ID, NodeID, true));
  return (
    <Dialog
      title="Bring back the former files"
      confirm="Bring back"
      missing={planned.kind === "there" ? "" : "There is no plan for this restore yet."}
      onClose={onClose}
      onConfirm={async () => void await putKept(ID, NodeID)}
    >
      <WhenLoaded of={planned} rows={2}>{(plan) => <Result of={plan} isDryRun />}</WhenLoaded>
      <p class="plan">
        They go back while the app runs. Files that they replace are set aside, and all others stay.
      </p>
    </Dialog>
  );
}
