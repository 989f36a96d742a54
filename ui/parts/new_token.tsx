import { useState } from "preact/hooks";
import { send } from "../api.ts";
import { Command, Dialog } from "./basics.tsx";
import { Field } from "./field.tsx";

const DAY_NS = 24 * 3_600e9;
const LIVES = [["a day", DAY_NS], ["30 days", 30 * DAY_NS], ["a year", 365 * DAY_NS]] as const;

/** A dialog that shows a secret once. The secret cannot be retrieved later. */
export function OnlyOnce(
  { title, secret, children, onClose }: {
    title: string;
    secret: string;
    children: string;
    onClose: () => void;
  },
) {
  return (
    <Dialog
      title={title}
      confirm="Done"
      isResult
      onClose={onClose}
      onConfirm={() => Promise.resolve()}
    >
      <Command text={secret} />
      <p class="soft">{children} It is not shown again.</p>
    </Dialog>
  );
}

/** The dialog that creates a token for an account. `path` is the account's path in the API. */
export function NewToken({ path, onClose }: { path: string; onClose: () => void }) {
  const [name, setName] = useState("");
  const [life, setLife] = useState<number>(LIVES[1][1]);
  const [token, setToken] = useState("");
  if (token !== "") {
    return (
      <OnlyOnce title={`Token ${name}`} secret={token} onClose={onClose}>
        Programs send it in the header Authorization, after the word Bearer.
      </OnlyOnce>
    );
  }
  return (
    <Dialog
      title="Create a token"
      confirm="Create"
      keepOpen
      missing={name.trim() === "" ? "Enter a name." : ""}
      onClose={onClose}
      onConfirm={async () => {
        const body = { Name: name.trim(), TTL: life };
        setToken((await send<{ Token: string }>("POST", `${path}/tokens`, body)).Token);
      }}
    >
      <Field label="Name" value={name} example="backup script" onChange={setName} />
      <label class="field">
        It works for
        <select value={life} onChange={(event) => setLife(Number(event.currentTarget.value))}>
          {LIVES.map(([word, ns]) => <option key={word} value={ns}>{word}</option>)}
        </select>
      </label>
    </Dialog>
  );
}
