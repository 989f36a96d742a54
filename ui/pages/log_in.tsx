import { useState } from "preact/hooks";
import { CODE_NEEDED } from "@/src/features/accounts/model/totp.ts";
import { getJson, logIn, toProvider } from "../api.ts";
import { useLoaded } from "../hooks.ts";
import { Failure, VERBATIM } from "../parts/basics.tsx";

/** The ways to log in that this manager offers. */
interface Ways {
  readonly passwords: boolean;
  /** The name of the single sign-on provider; null if there is none. */
  readonly signOn: string | null;
}

const focus = (input: HTMLInputElement | null) => input?.focus();

/**
 * Logs in with a name and a password, or at the single sign-on provider. Shows nothing if the
 * manager offers neither.
 */
export default function LogInForm({ onDone }: { onDone: () => void }) {
  const ways = useLoaded("ways", (signal) => getJson<Ways>("/log-in", signal));
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState("");
  const [needsCode, setNeedsCode] = useState(false);
  if (ways.kind !== "there") return null;
  const { passwords, signOn } = ways.value;
  const run = async (work: () => Promise<unknown>) => {
    setBusy(true);
    setError("");
    try {
      await work();
    } catch (failure) {
      const message = failure instanceof Error ? failure.message : String(failure);
      if (message === CODE_NEEDED) setNeedsCode(true);
      else setError(message);
      setBusy(false);
    }
  };
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    const text = (name: string) => String(form.get(name) ?? "");
    void run(async () => {
      await logIn({ name: text("name"), password: text("password"), code: text("code") });
      onDone();
    });
  };
  return (
    <>
      {passwords && (
        <form class="card" onSubmit={submit}>
          <label class="field">
            Name
            <input name="name" autocomplete="username" {...VERBATIM} required />
          </label>
          <label class="field">
            Password
            <input name="password" type="password" autocomplete="current-password" required />
          </label>
          {needsCode && (
            <label class="field">
              Code from your app, or a recovery code
              <input name="code" autocomplete="one-time-code" {...VERBATIM} ref={focus} required />
            </label>
          )}
          <p class="buttons">
            <button type="submit" class="primary" disabled={busy}>
              {busy ? "Working…" : "Log in"}
            </button>
          </p>
        </form>
      )}
      {error && <Failure message={error} />}
      {signOn !== null && (
        <p>
          <button type="button" disabled={busy} onClick={() => void run(toProvider)}>
            Log in with {signOn}
          </button>
        </p>
      )}
    </>
  );
}
