import { useState } from "preact/hooks";
import { randomDigits, SECRET_DIGITS } from "@/src/features/accounts/model/totp.ts";
import type { ShownUser } from "@/src/features/accounts/model/user.ts";
import { send } from "../api.ts";
import { showPage } from "../hooks.ts";
import { Command, Dialog, VERBATIM } from "../parts/basics.tsx";
import { OnlyOnce } from "../parts/new_token.tsx";
import { QrCode } from "../parts/qr_code.tsx";

const PATH = "/api/fleet/account/factor";

interface Props {
  readonly user: ShownUser;
  readonly onClose: () => void;
}

export function SecondFactor({ asked, ...props }: Props & { asked: string }) {
  const { Factor } = props.user;
  return (
    <section class="card">
      <div class="page-head">
        <h2>Second factor</h2>
        <button type="button" onClick={() => showPage("#/account/factor")}>
          {Factor ? "Turn off…" : "Set up…"}
        </button>
      </div>
      <p class="soft">
        {Factor
          ? `Your password works only with a code. Recovery codes left: ${Factor.RecoveryCodes}. For new ones, turn it off and set it up again.`
          : "With codes from an app on your phone, a stolen password is not enough to log in."}
      </p>
      {asked === "factor" && <Change {...props} />}
    </section>
  );
}

export function CodeField(
  { label = "Code from your app, or a recovery code", onInput }: {
    label?: string;
    onInput: (code: string) => void;
  },
) {
  return (
    <label class="field">
      {label}
      <input
        autocomplete="one-time-code"
        {...VERBATIM}
        onInput={(event) => onInput(event.currentTarget.value)}
      />
    </label>
  );
}

function Change({ user: { Name, Factor }, onClose }: Props) {
  const [Secret] = useState(() =>
    randomDigits(crypto.getRandomValues(new Uint8Array(SECRET_DIGITS)))
  );
  const [Password, setPassword] = useState("");
  const [Code, setCode] = useState("");
  const [recovery, setRecovery] = useState("");
  if (recovery) {
    return (
      <div style={{ whiteSpace: "pre-line" }}>
        <OnlyOnce title="Recovery codes" secret={recovery} onClose={onClose}>
          Each code replaces your app once. Keep this list apart from your phone.
        </OnlyOnce>
      </div>
    );
  }
  const confirm = async () => {
    if (Factor) return await send<void>("POST", `${PATH}/remove`, { Password, Code });
    const made = await send<{ RecoveryCodes: string[] }>("POST", PATH, { Password, Secret, Code });
    setRecovery(made.RecoveryCodes.join("\n"));
  };
  const account = encodeURIComponent(`${Name}@${location.hostname.replaceAll(":", "-")}`);
  return (
    <Dialog
      title={Factor ? "Turn off the second factor" : "Set up a second factor"}
      confirm={Factor ? "Turn off" : "Turn on"}
      keepOpen={!Factor}
      missing={Password && Code ? "" : "Enter a code and your password."}
      onClose={onClose}
      onConfirm={confirm}
    >
      {Factor ? <CodeField onInput={setCode} /> : (
        <>
          <p>Scan this with an authenticator app, or enter the key there.</p>
          <QrCode text={`otpauth://totp/fleet:${account}?secret=${Secret}&issuer=fleet`} />
          <Command text={Secret} />
          <CodeField label="Code from your app" onInput={setCode} />
        </>
      )}
      <label class="field">
        Password
        <input
          type="password"
          autocomplete="current-password"
          onInput={(event) => setPassword(event.currentTarget.value)}
        />
      </label>
      <p class="plan">You are logged out everywhere else.</p>
    </Dialog>
  );
}
