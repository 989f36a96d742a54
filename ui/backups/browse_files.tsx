/** The dialog in which an administrator looks into a stack's backup, and gets files back. */
import { useState } from "preact/hooks";
import {
  type BackupFile,
  type BackupListing,
  SQLITE_ENDINGS,
} from "@/src/features/backups/files/backup_files.model.ts";
import type { StackBackup } from "@/src/features/backups/records/model/stack_backup.ts";
import { get, getJson, send } from "../api.ts";
import { bytes, dateTime } from "../format.ts";
import { useLoaded } from "../hooks.ts";
import { Dialog, Failure, Name, Table, VERBATIM, WhenLoaded } from "../parts/basics.tsx";
import { PutBack } from "./put_back.tsx";

/** The browser saves the file itself, so its size does not matter to the page. */
async function download(api: string, backup: string, { Path }: BackupFile): Promise<void> {
  const query = new URLSearchParams({ path: Path, backup, logs: "1" });
  const path = `${api}/backup-download?${query}`;
  const ticket = `/live/downloads?${new URLSearchParams({ path })}`;
  const { url, result } = await send<{ url: string; result: string }>("POST", ticket);
  Object.assign(document.createElement("a"), { href: url, download: "" }).click();
  await get(result);
}

/** A long list would hide a message below it. */
const scrollTo = (element: HTMLElement | null): void =>
  element?.scrollIntoView({ block: "nearest" });

export function BrowseFiles({ stack, onClose }: { stack: string; onClose: () => void }) {
  const api = `/api/fleet/stacks/${stack}`;
  const all = useLoaded(stack, (signal) => getJson<StackBackup[]>(`${api}/backups`, signal));
  const close = () => Promise.resolve();
  return (
    <Dialog
      title={`Files in the backups of ${stack}`}
      confirm="Close"
      isResult
      wide
      onClose={onClose}
      onConfirm={close}
    >
      <WhenLoaded of={all} rows={3}>
        {(backups) =>
          backups.length === 0
            ? <p>{stack} has no backup yet.</p>
            : <Browser stack={stack} api={api} backups={backups} />}
      </WhenLoaded>
    </Dialog>
  );
}

function Browser(
  { stack, api, backups }: { stack: string; api: string; backups: readonly StackBackup[] },
) {
  const [backup, setBackup] = useState(backups[0]!.ID);
  /** The folders that the person has opened, outermost first. */
  const [trail, setTrail] = useState<readonly BackupFile[]>([]);
  const [filter, setFilter] = useState("");
  /** Becomes the filter with Enter. Any news of the cluster draws the field again from it. */
  const [typed, setTyped] = useState("");
  const [failure, setFailure] = useState("");
  const [puttingBack, setPuttingBack] = useState<string>();
  const path = trail.at(-1)?.Path ?? "";
  const query = new URLSearchParams({ path, backup, pattern: `*${filter}*` }).toString();
  const loaded = useLoaded(query, async (signal) => ({
    query,
    listing: await getJson<BackupListing>(`${api}/backup-files?${query}`, signal),
  }));
  // The former folder stays loaded until the next one has arrived, and must not be shown.
  const isStale = loaded.kind === "there" && loaded.value.query !== query;
  const show = (folders: readonly BackupFile[]) => {
    setTrail(folders);
    setFilter("");
    setTyped("");
  };
  const save = (file: BackupFile) => {
    setFailure("");
    download(api, backup, file).catch((error) => setFailure(error.message));
  };
  if (puttingBack !== undefined) {
    const close = () => setPuttingBack(undefined);
    return <PutBack api={api} backup={backup} path={puttingBack} onClose={close} />;
  }
  return (
    <>
      <label class="field">
        Backup
        <select value={backup} onChange={(event) => setBackup(event.currentTarget.value)}>
          {backups.map(({ ID, Time, Damaged }) => (
            <option key={ID} value={ID}>
              {dateTime(Date.parse(Time))}
              {Damaged && ", damaged"}
            </option>
          ))}
        </select>
      </label>
      <label class="field">
        Only names with
        <input
          type="search"
          {...VERBATIM}
          value={typed}
          onInput={(event) => setTyped(event.currentTarget.value)}
          onChange={(event) => setFilter(event.currentTarget.value)}
        />
      </label>
      <p class="chips" role="group" aria-label="Folders">
        <button type="button" onClick={() => show([])}>{stack}</button>
        {trail.map((folder, i) => (
          <button
            type="button"
            key={folder.Path}
            onClick={() => show(trail.slice(0, i + 1))}
          >
            {folder.Name}
          </button>
        ))}
      </p>
      <WhenLoaded of={isStale ? { kind: "loading" } : loaded} rows={3}>
        {({ listing }) => (
          <Entries
            listing={listing}
            onOpen={(folder) => show([...trail, folder])}
            onSave={save}
            onPutBack={({ Path }) => setPuttingBack(Path)}
          />
        )}
      </WhenLoaded>
      {failure && (
        <div ref={scrollTo}>
          <Failure message={failure} />
        </div>
      )}
    </>
  );
}

function Entries({ listing: { Entries: entries, Total }, onOpen, onSave, onPutBack }: {
  listing: BackupListing;
  onOpen: (folder: BackupFile) => void;
  onSave: (file: BackupFile) => void;
  onPutBack: (file: BackupFile) => void;
}) {
  if (entries.length === 0) return <p class="soft">No files.</p>;
  const files = new Set(entries.filter(({ Type }) => Type === "file").map(({ Path }) => Path));
  const hasLogs = ({ Path }: BackupFile) =>
    files.has(Path) && SQLITE_ENDINGS.some((ending) => files.has(Path + ending));
  const database = entries.find(hasLogs);
  return (
    <>
      <Table caption="Files" head={["Name", "Size", "Changed", ""]}>
        {entries.map((entry) => (
          <tr key={entry.Path}>
            <td>
              <Name of={entry.Name} /> <span class="soft">{entry.Mounts?.join(", ")}</span>
            </td>
            <td>{entry.Size === undefined ? entry.Type : bytes(entry.Size)}</td>
            <td>{entry.Time && dateTime(Date.parse(entry.Time))}</td>
            <td>
              <div class="chips">
                {(entry.Type === "folder" || entry.Type === "mount") && (
                  <button
                    type="button"
                    aria-label={`Open ${entry.Name}`}
                    onClick={() => onOpen(entry)}
                  >
                    Open
                  </button>
                )}
                {entry.Type !== "link" && entry.Type !== "other" && (
                  <button
                    type="button"
                    aria-label={`Download ${entry.Name}`}
                    onClick={() => onSave(entry)}
                  >
                    Download
                  </button>
                )}
                {entry.Type !== "other" && (
                  <button
                    type="button"
                    aria-label={`Put back ${entry.Name}`}
                    onClick={() => onPutBack(entry)}
                  >
                    Put back…
                  </button>
                )}
              </div>
            </td>
          </tr>
        ))}
      </Table>
      {database && (
        <p class="soft">
          An SQLite file such as <Name of={database.Name} />{" "}
          has its newest rows in the files beside it. It downloads as one archive with them: unpack
          all into an empty folder.
        </p>
      )}
      {Total > entries.length && (
        <p class="soft">
          {Total - entries.length} more are not shown. Type a part of a name above.
        </p>
      )}
    </>
  );
}
