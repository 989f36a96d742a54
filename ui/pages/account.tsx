import { useState } from "preact/hooks";
import type { ShownUser } from "@/src/features/accounts/model/user.ts";
import { getJson, send } from "../api.ts";
import { ago, dateTime } from "../format.ts";
import { backTo, showPage, useLoaded } from "../hooks.ts";
import { Dialog, Facts, Table, WhenLoaded } from "../parts/basics.tsx";
import { NewToken } from "../parts/new_token.tsx";
import { CodeField, SecondFactor } from "./second_factor.tsx";

const PAGE = "#/account";
const PATH = "/api/fleet/account";

/** The logged-in person's account page. `asked` names the open dialog. */
export function Account({ asked }: { asked: string }) {
  const [changes, setChanges] = useState(0);
  const again = () => setChanges((before) => before + 1);
  const close = () => {
    again();
    backTo(PAGE);
  };
  const loaded = useLoaded(changes, (signal) => getJson<ShownUser>(PATH, signal));
  return (
    <WhenLoaded of={loaded}>
      {(user) => (
        <>
          <div class="page-head">
            <h1>{user.Name}</h1>
            {user.HasPassword && (
              <button type="button" onClick={() => showPage(`${PAGE}/password`)}>
                Change the password…
              </button>
            )}
          </div>
          <section class="card">
            <Facts
              rows={{
                "Role": user.Role,
                "Apps": user.Stacks?.join(", ") ?? "all",
                "Single sign-on": user.SignOn ?? "",
              }}
            />
          </section>
          {user.HasPassword && <SecondFactor user={user} asked={asked} onClose={close} />}
          <Tokens user={user} onChange={again} />
          <Sessions user={user} onChange={again} />
          {asked === "password" && <Password user={user} onClose={close} />}
          {asked === "token" && <NewToken path={PATH} onClose={close} />}
        </>
      )}
    </WhenLoaded>
  );
}

interface PartProps {
  readonly user: ShownUser;
  readonly onChange: () => void;
}

function Tokens({ user: { Tokens: tokens }, onChange }: PartProps) {
  return (
    <section class="card">
      <div class="page-head">
        <h2>Tokens</h2>
        <button type="button" onClick={() => showPage(`${PAGE}/token`)}>Create a token…</button>
      </div>
      {tokens.length === 0
        ? <p class="soft">With a token, a program uses the API with your rights.</p>
        : (
          <Table caption="Your tokens" head={["Name", "Expires", "Last used", ""]}>
            {tokens.map(({ ID, Name, ExpiresAt, UsedOn }) => (
              <tr key={ID}>
                <td>{Name}</td>
                <td class="number">{dateTime(Date.parse(ExpiresAt))}</td>
                <td class="number">{UsedOn ?? "never"}</td>
                <td class="actions">
                  <Act onChange={onChange} path={`${PATH}/tokens/${ID}`} about={Name}>Remove</Act>
                </td>
              </tr>
            ))}
          </Table>
        )}
    </section>
  );
}

function Sessions({ user: { Sessions: sessions }, onChange }: PartProps) {
  return (
    <section class="card">
      <div class="page-head">
        <h2>Sessions</h2>
        {sessions.length > 1 && (
          <Act onChange={onChange} path={`${PATH}/sessions`}>Log out everywhere else</Act>
        )}
      </div>
      <Table caption="Your sessions" head={["Logged in", "From", ""]}>
        {sessions.map(({ ID, CreatedAt, From, Current }) => (
          <tr key={ID}>
            <td class="number">{ago(Date.parse(CreatedAt))} ago</td>
            <td>{From}</td>
            <td class="actions">
              {Current
                ? "this one"
                : (
                  <Act onChange={onChange} path={`${PATH}/sessions/${ID}`} about={From ?? ""}>
                    Log out
                  </Act>
                )}
            </td>
          </tr>
        ))}
      </Table>
    </section>
  );
}

/** A button that removes a token or ends sessions without asking for confirmation. */
function Act(
  { path, about = "", children, onChange }: {
    path: string;
    about?: string;
    children: string;
    onChange: () => void;
  },
) {
  const [error, setError] = useState("");
  return (
    <>
      <button
        type="button"
        onClick={() =>
          void send("DELETE", path).then(onChange, (failure) => setError(String(failure.message)))}
      >
        {children} <span class="hidden-text">{about}</span>
      </button>
      {error && <span role="alert">{error}</span>}
    </>
  );
}

function Password({ user, onClose }: { user: ShownUser; onClose: () => void }) {
  const [old, setOld] = useState("");
  const [next, setNext] = useState("");
  const [again, setAgain] = useState("");
  const [code, setCode] = useState("");
  const fields = [
    ["Old password", old, setOld, "current-password"],
    ["New password", next, setNext, "new-password"],
    ["New password again", again, setAgain, "new-password"],
  ] as const;
  return (
    <Dialog
      title="Change the password"
      confirm="Change"
      missing={next.length < 12
        ? "The new password needs at least 12 characters."
        : next === again
        ? ""
        : "The new passwords differ."}
      onClose={onClose}
      onConfirm={() => send("POST", `${PATH}/password`, { Old: old, New: next, Code: code })}
    >
      <input
        class="hidden-text"
        value={user.Name}
        autocomplete="username"
        readOnly
        tabIndex={-1}
        aria-hidden="true"
      />
      {fields.map(([label, value, set, complete]) => (
        <label class="field" key={label}>
          {label}
          <input
            type="password"
            value={value}
            autocomplete={complete}
            onInput={(event) => set(event.currentTarget.value)}
          />
        </label>
      ))}
      {user.Factor && <CodeField onInput={setCode} />}
      <p class="plan">
        You are logged out everywhere else.
        {user.Tokens.length > 0 && " Your tokens stay: remove those that you do not know."}
      </p>
    </Dialog>
  );
}
