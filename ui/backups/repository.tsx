import { useState } from "preact/hooks";
import { getJson, send } from "../api.ts";
import { useLoaded, useParameter } from "../hooks.ts";
import { Command, Dialog, WhenLoaded } from "../parts/basics.tsx";
import { Check, Field, useForm } from "../parts/field.tsx";

const API = "/api/fleet/repository";
const PASSWORD_BYTES = 20;

interface Repository {
  readonly URL?: string;
}

export const useRepository = (key: unknown) =>
  useLoaded(key, (signal) => getJson<Repository>(API, signal));

/** Shows where backups go, and sets the place. `schedules` says which apps have one. */
export function BackupPlace({ schedules }: { schedules: string }) {
  const [asked, ask] = useParameter("do");
  const loaded = useRepository(asked);
  return (
    <section class="card">
      <WhenLoaded of={loaded} rows={2}>
        {({ URL: url }) => (
          <>
            <div class="page-head">
              <h2>Backups</h2>
              <div class="buttons">
                {url && <a class="button" href="#/volumes/saved">All backups</a>}
                <button type="button" class={url ? "" : "primary"} onClick={() => ask("set-up")}>
                  {url ? "Change the place…" : "Set up backups…"}
                </button>
              </div>
            </div>
            {url
              ? (
                <p>
                  Backups go to <code>{url}</code>. {schedules}
                </p>
              )
              : (
                <p>
                  Nothing is backed up yet. Choose a place outside these machines, such as a NAS or
                  S3.
                </p>
              )}
            {asked === "set-up" && <SetUp before={url} onClose={() => ask("")} />}
          </>
        )}
      </WhenLoaded>
    </section>
  );
}

/** The person has a new password before it is used, so a lost answer cannot lose the backups. */
export function SetUp({ before, onClose }: { before?: string | undefined; onClose: () => void }) {
  const [made] = useState(newPassword);
  const [form, field] = useForm({ url: "", keys: "", password: "", isOwn: false, isKept: false });
  const url = form.url.trim();
  const isFolder = url.startsWith("/");
  const needsKeys = url !== "" && !isFolder && !url.startsWith("sftp:");
  const noPassword = form.isOwn
    ? !form.password && "Enter the password."
    : !form.isKept && "Store the password first.";
  const save = async () => {
    const body = {
      URL: url,
      Password: form.isOwn ? form.password : made,
      Env: needsKeys ? keysIn(form.keys) : {},
    };
    return (await send<{ Problems: string[] }>("POST", API, body)).Problems;
  };
  return (
    <Dialog
      title="Set up backups"
      confirm="Save"
      missing={url ? noPassword || "" : "Enter a place."}
      onClose={onClose}
      onConfirm={save}
    >
      <Field label="Place" example="/mnt/nas/backup" {...field("url")} />
      <p class="soft">
        {isFolder
          ? "All machines need this same folder, such as a mounted share. A folder on the machine's own disk is lost with it."
          : "A folder, s3:https://HOST/BUCKET, rest:https://HOST/, or sftp:USER@HOST:/FOLDER with an SSH key of root on each machine."}
      </p>
      {needsKeys && (
        <Field
          label="Keys of the storage"
          rows={3}
          example={KEYS}
          {...field("keys")}
        />
      )}
      <Check label="I have a password, or there are backups already" {...field("isOwn")} />
      {form.isOwn ? <Field label="Password of the backups" isSecret {...field("password")} /> : (
        <>
          <p>Nobody can read the backups without this password. It is not shown again.</p>
          <Command text={made} />
          <Check label="I have stored it outside the cluster" {...field("isKept")} />
        </>
      )}
      {before && (
        <p class="plan">
          The backups in {before} stay there, and are not copied. Keep their password.
        </p>
      )}
    </Dialog>
  );
}

const KEYS = "AWS_ACCESS_KEY_ID=…\nAWS_SECRET_ACCESS_KEY=…";

const newPassword = () =>
  Array.from(
    crypto.getRandomValues(new Uint8Array(PASSWORD_BYTES)),
    (byte) => byte.toString(16).padStart(2, "0"),
  ).join("");

function keysIn(text: string): Record<string, string> {
  return Object.fromEntries(
    text.split("\n").filter((line) => line.trim()).map((line) => {
      const [, name, value] = /^(\w+)=(.*)$/.exec(line.trim()) ?? [];
      if (!name) throw new Error("Write each key of the storage as NAME=value.");
      return [name, value!];
    }),
  );
}
