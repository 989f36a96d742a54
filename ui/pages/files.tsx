import { useState } from "preact/hooks";
import type { FileRow, ServiceRow } from "@/src/api/ui/rows.ts";
import { SUPERSEDED_LABEL } from "@/src/model/files/file_versions.ts";
import { isKeptConfig } from "@/src/model/stacks/stack_version.ts";
import { getJson, isOperator, mayDeploy, send } from "../api.ts";
import { ago } from "../format.ts";
import { backTo, showPage, useLoaded, useStore } from "../hooks.ts";
import {
  Dialog,
  Empty,
  forgetFile,
  Labels,
  Name,
  Table,
  unreadable,
  VERBATIM,
  Warnings,
  WhenLoaded,
} from "../parts/basics.tsx";
import { ServiceLinks } from "../parts/service_links.tsx";
import type { Store } from "../store.ts";
import { PACKED_LABEL } from "@/src/model/project_files/packed_files.ts";
import { Field } from "../parts/field.tsx";

const PAGE = "#/files";
type Kind = "secret" | "config";

function usersOf(store: Store, kind: Kind, id: string): readonly ServiceRow[] {
  return store.list("service").filter((service) => service[`${kind}s`].includes(id));
}

/**
 * The page that lists secrets and configs, and the services that use them.
 * `asked` names the open dialog: `create`, `read`, `rotate` or `remove`. `subject` is the kind to
 * create, or the id of the secret or config.
 */
export function Files({ asked, subject }: { asked: string; subject: string }) {
  const store = useStore();
  const kind: Kind = store.tables.config.has(subject) || subject === "config" ? "config" : "secret";
  const file = store.tables[kind].get(subject);
  return (
    <>
      <div class="page-head">
        <h1>Secrets and configs</h1>
      </div>
      <FileTable kind="secret" store={store}>
        Create a secret for a password or key that services read as a file. Nobody can read it here.
      </FileTable>
      <FileTable kind="config" store={store}>
        Create a config for settings that services read as a file.
      </FileTable>
      {mayDeploy() && asked === "read" && kind === "config" && file && <Read file={file} />}
      {isOperator() && asked === "create" && <Create key={kind} kind={kind} />}
      {isOperator() && asked === "rotate" && file && (
        <Rotate kind={kind} file={file} users={usersOf(store, kind, file.id)} />
      )}
      {isOperator() && asked === "remove" && file && (
        <Remove kind={kind} file={file} users={usersOf(store, kind, file.id)} />
      )}
    </>
  );
}

function FileTable({ kind, store, children }: { kind: Kind; store: Store; children: string }) {
  const title = kind === "secret" ? "Secrets" : "Configs";
  // The compose files, variables and project files of a stack belong to its versions.
  const files = store.list(kind).filter(({ labels }) =>
    !(isKeptConfig(labels) || PACKED_LABEL in labels)
  );
  const head = ["Name", "Used by", "Labels", "Created", "Changed", ...(isOperator() ? [""] : [])];
  return (
    <section class="card">
      <div class="page-head">
        <h2>{title}</h2>
        {isOperator() && (
          <button type="button" onClick={() => showPage(`${PAGE}/create/${kind}`)}>
            Create a {kind}…
          </button>
        )}
      </div>
      {files.length === 0
        ? <Empty title={`No ${kind}s yet`}>{children}</Empty>
        : (
          <Table caption={title} head={head}>
            {files.map((file) => (
              <tr key={file.id}>
                <td class={isOld(file) ? "wide" : ""}>
                  {kind === "config" && mayDeploy()
                    ? (
                      <a href={`${PAGE}/read/${file.id}`}>
                        <Name of={file.name} />
                      </a>
                    )
                    : <Name of={file.name} />}{" "}
                  {isOld(file) && <span class="soft">old value, until no task uses it</span>}
                </td>
                <td>
                  <ServiceLinks services={usersOf(store, kind, file.id)} />
                </td>
                <td>
                  {!isOld(file) && <Labels of={file.labels} />}
                </td>
                <td class="number">{ago(file.created)}</td>
                <td class="number">{ago(file.updated)}</td>
                {isOperator() && (
                  <td class="actions">
                    {!isOld(file) && ["rotate", "remove"].map((action) => (
                      <button
                        type="button"
                        key={action}
                        onClick={() => showPage(`${PAGE}/${action}/${file.id}`)}
                      >
                        {action === "rotate" ? "New value…" : "Remove…"}{" "}
                        <span class="hidden-text">{file.name}</span>
                      </button>
                    ))}
                  </td>
                )}
              </tr>
            ))}
          </Table>
        )}
    </section>
  );
}

/** Whether the file is a superseded version, which the managers remove automatically. */
function isOld({ labels }: FileRow): boolean {
  return SUPERSEDED_LABEL in labels;
}

const close = () => backTo(PAGE);

/**
 * A hook for entering the value of a secret or config. The user types the value or chooses a file.
 * Returns the form fields, and the entered value as bytes.
 */
function useValue(kind: Kind) {
  const [typed, setTyped] = useState("");
  /** The chosen file, with its `bytes` once it is read, or an `error` if that failed. */
  const [chosen, setChosen] = useState<
    { readonly file: File; readonly bytes?: Uint8Array; readonly error?: string }
  >();
  const choose = async (file: File | undefined) => {
    setChosen(file && { file });
    if (!file) return;
    const read = await file.arrayBuffer().then(
      (buffer) => ({ bytes: new Uint8Array(buffer) }),
      () => ({ error: unreadable(file) }),
    );
    setChosen((now) => now?.file === file ? { file, ...read } : now);
  };
  const value = chosen ? chosen.bytes ?? new Uint8Array() : new TextEncoder().encode(typed);
  const missing = value.length > 0 ? "" : chosen?.error ?? "Enter a value.";
  const fields = (
    <>
      <label class="field">
        Value
        <textarea
          rows={4}
          {...VERBATIM}
          autocomplete="off"
          disabled={chosen !== undefined}
          placeholder={chosen?.file.name ?? "Typed here, or from the file below"}
          value={chosen ? "" : typed}
          onInput={(event) => setTyped(event.currentTarget.value)}
        />
      </label>
      <label class="field">
        File with the {kind}
        <input
          type="file"
          onClick={(event) => {
            forgetFile(event);
            setChosen(undefined);
          }}
          onChange={(event) => void choose(event.currentTarget.files?.[0])}
        />
      </label>
    </>
  );
  return { value, missing, fields };
}

function base64(bytes: Uint8Array): string {
  let text = "";
  for (const byte of bytes) text += String.fromCharCode(byte);
  return btoa(text);
}

function Create({ kind }: { kind: Kind }) {
  const [name, setName] = useState("");
  const { value, missing, fields } = useValue(kind);
  return (
    <Dialog
      title={`Create a ${kind}`}
      confirm="Create"
      missing={name === "" ? "Enter a name." : missing}
      onClose={close}
      onConfirm={() => send("POST", `/api/${kind}s/create`, { Name: name, Data: base64(value) })}
    >
      <Field label="Name" value={name} onChange={(text) => setName(text.trim())} />
      {fields}
    </Dialog>
  );
}

interface FileProps {
  readonly kind: Kind;
  readonly file: FileRow;
  readonly users: readonly ServiceRow[];
}

function Read({ file: { id, name } }: { file: FileRow }) {
  const loaded = useLoaded(id, async (signal) => {
    const { Spec } = await getJson<{ Spec: { Data?: string } }>(`/api/configs/${id}`, signal);
    return new TextDecoder().decode(Uint8Array.from(atob(Spec.Data ?? ""), (c) => c.charCodeAt(0)));
  });
  return (
    <Dialog title={name} confirm="Close" wide isResult onClose={close} onConfirm={async () => {}}>
      <WhenLoaded of={loaded}>
        {(text) =>
          text.includes("\0")
            ? <p>This config is not text.</p>
            : <pre class="plan" tabIndex={0}>{text}</pre>}
      </WhenLoaded>
    </Dialog>
  );
}

function Rotate({ kind, file, users }: FileProps) {
  const { value, missing, fields } = useValue(kind);
  const names = users.map(({ name }) => name).join(", ");
  return (
    <Dialog
      title={`New value for ${file.name}`}
      confirm="Save"
      missing={missing}
      onClose={close}
      onConfirm={() =>
        send("POST", `/api/fleet/${kind}s/${file.id}/rotate?version=${file.v}`, {
          Data: base64(value),
        })}
    >
      {fields}
      <p class="plan">
        {users.length === 0
          ? "No service uses it."
          : `${names} will be updated: their tasks are replaced, as the update settings say.`}
      </p>
      <Warnings of={users.map(({ updateWarning }) => updateWarning)} />
    </Dialog>
  );
}

function Remove({ kind, file, users }: FileProps) {
  const names = users.map(({ name }) => name).join(", ");
  return (
    <Dialog
      title={`Remove ${file.name}`}
      confirm="Remove"
      danger
      missing={users.length === 0 ? "" : `${names} ${users.length === 1 ? "uses" : "use"} it.`}
      onClose={close}
      onConfirm={() => send("DELETE", `/api/${kind}s/${file.id}`)}
    >
      <p class="plan">The value cannot be brought back.</p>
    </Dialog>
  );
}
