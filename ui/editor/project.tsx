import { useState } from "preact/hooks";
import {
  MAX_PROJECT_KIB,
  type ProjectEntry,
  type StackProject,
} from "@/src/model/stacks/stack_project.ts";
import { Dialog, Failure, forgetFile, unreadable, VERBATIM } from "../parts/basics.tsx";
import { Check, Field } from "../parts/field.tsx";
import { renamed, withDotEnv, withEntries } from "./entries.ts";

const NEW = { Name: "", Value: "" };

/** Edits the variables and files beside a compose file. */
export function Project(
  { project, onChange }: { project: StackProject; onChange: (project: StackProject) => void },
) {
  const [pasted, setPasted] = useState<string>();
  const [error, setError] = useState("");
  const setVariables = (Variables: readonly ProjectEntry[]) => onChange({ ...project, Variables });
  const setFiles = (Files: readonly ProjectEntry[]) => onChange({ ...project, Files });
  const upload = (files: readonly File[]) => {
    setError("");
    withUploads(project, files).then(onChange, ({ message }) => setError(message));
  };
  return (
    <>
      <div class="entries" data-variables>
        <h2>Variables</h2>
        <p class="soft">
          They fill <code>{"${NAME}"}</code> and the file{" "}
          <code>.env</code>. A secret value is not shown here again.
        </p>
        <Rows kind="variable" entries={project.Variables} onChange={setVariables} />
        <div class="buttons">
          <button type="button" onClick={() => setVariables([...project.Variables, NEW])}>
            Add a variable
          </button>
          <button type="button" onClick={() => setPasted("")}>Paste a .env…</button>
        </div>
      </div>
      <div class="entries" data-files>
        <h2>Files</h2>
        <p class="soft">
          Small text files for <code>env_file</code>, configs, secrets and mounts such as{" "}
          <code>./site.conf</code>.
        </p>
        <Rows kind="file" entries={project.Files} onChange={setFiles} />
        <div class="buttons">
          <button type="button" onClick={() => setFiles([...project.Files, NEW])}>
            Add a file
          </button>
        </div>
        <label class="field">
          Files from this device
          <input
            type="file"
            multiple
            onClick={forgetFile}
            onChange={(event) => upload(Array.from(event.currentTarget.files ?? []))}
          />
        </label>
        {error && <Failure message={error} />}
      </div>
      {pasted !== undefined && (
        <Dialog
          title="Paste a .env"
          confirm="Add the variables"
          onClose={() => setPasted(undefined)}
          onConfirm={async () => setVariables(withDotEnv(project.Variables, pasted))}
        >
          <Field label="Lines of NAME=value" rows={10} value={pasted} onChange={setPasted} />
          <p class="plan">
            Variables that look like passwords are marked as secret. Check the marks afterwards.
          </p>
        </Dialog>
      )}
    </>
  );
}

async function withUploads({ Variables, Files }: StackProject, files: readonly File[]) {
  for (const file of files) {
    const unfit = new Error(
      `${file.name} is not a text of up to ${MAX_PROJECT_KIB} KiB: use fleet up or Git for it.`,
    );
    if (file.size > MAX_PROJECT_KIB * 1024) throw unfit;
    const Value = await file.text().catch(() => Promise.reject(new Error(unreadable(file))));
    if (Value.includes("\uFFFD") || Value.includes("\0")) throw unfit;
    if (file.name === ".env") Variables = withDotEnv(Variables, Value);
    else Files = withEntries(Files, [{ Name: file.name, Value }]);
  }
  return { Variables, Files };
}

type Kind = "variable" | "file";

function Rows({ kind, entries, onChange }: {
  kind: Kind;
  entries: readonly ProjectEntry[];
  onChange: (entries: readonly ProjectEntry[]) => void;
}) {
  return (
    <>
      {entries.map((entry, i) => (
        <Row
          key={i}
          kind={kind}
          entry={entry}
          onChange={(next) => onChange(next ? entries.with(i, next) : entries.toSpliced(i, 1))}
        />
      ))}
    </>
  );
}

/** `onChange` without an entry removes the row. */
function Row(
  { kind, entry, onChange }: {
    kind: Kind;
    entry: ProjectEntry;
    onChange: (next?: ProjectEntry) => void;
  },
) {
  const { Name, Value, Secret = false } = entry;
  const isStored = Value === undefined;
  const value = {
    ...VERBATIM,
    "aria-label": `Value of ${Name}`,
    value: Value ?? "",
    placeholder: isStored ? "Stored; type to replace" : "",
    onInput: (event: { currentTarget: { value: string } }) =>
      onChange({ ...entry, Value: event.currentTarget.value }),
  };
  const rename = (Name: string) => onChange(renamed(entry, Name));
  return (
    <div class="entry" role="group" aria-label={Name || `New ${kind}`}>
      <input
        {...VERBATIM}
        aria-label={`Name of the ${kind}`}
        placeholder={kind === "file" ? "site.conf" : "NAME"}
        value={Name}
        readOnly={isStored}
        onInput={(event) => rename(event.currentTarget.value.trim().replace(/^\.\//, ""))}
      />
      {kind === "file" || Value?.includes("\n")
        ? <textarea {...value} rows={isStored ? 1 : 5} autocomplete="off" />
        : Secret
        ? <input {...value} type="password" autocomplete="new-password" />
        : <input {...value} autocomplete="off" />}
      {isStored ? <span class="chip">secret</span> : (
        <Check
          label="Secret"
          value={Secret}
          onChange={(Secret) => onChange({ ...entry, Secret })}
        />
      )}
      <button type="button" onClick={() => onChange()}>Remove</button>
    </div>
  );
}
