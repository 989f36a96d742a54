import { useState } from "preact/hooks";
import type { ListedChannel } from "@/src/features/notifications/channel.model.ts";
import {
  CHANNEL_KINDS,
  type ChannelKind,
  FORMS,
  type Setting,
  SETTINGS,
} from "@/src/features/notifications/kinds.model.ts";
import { getJson, isOperator, send } from "../api.ts";
import { ago } from "../format.ts";
import { backTo, showPage, useLoaded, useNow, useStore } from "../hooks.ts";
import { Dialog, Dot, Empty, Failure, Table, WhenLoaded } from "../parts/basics.tsx";
import type { PageProps } from "../parts/lazy.tsx";
import { OnlyOnce } from "../parts/new_token.tsx";
import { Field } from "../parts/field.tsx";

const PAGE = "#/notifications";
const PATH = "/api/fleet/channels";
const TONES = { testing: "busy", works: "ok", fails: "bad" } as const;

const close = () => backTo(PAGE);

export default function Notifications({ route: [, asked, name = ""] }: PageProps) {
  if (!isOperator()) return <Empty title="Only administrators manage notifications" />;
  return (
    <>
      <div class="page-head">
        <h1>Notifications</h1>
        <button type="button" class="primary" onClick={() => showPage(`${PAGE}/add`)}>
          Add a channel…
        </button>
      </div>
      <Channels />
      {asked === "add" && <Add />}
      {asked === "remove" && (
        <Dialog
          title={`Remove ${name}`}
          confirm="Remove"
          danger
          onClose={close}
          onConfirm={() => send("DELETE", `${PATH}/${encodeURIComponent(name)}`)}
        >
          <p class="plan">The channel gets no more messages, and fleet forgets its settings.</p>
        </Dialog>
      )}
    </>
  );
}

function Channels() {
  const versions = useStore().list("channel").map(({ v }) => v).join();
  const loaded = useLoaded(versions, (signal) => getJson<ListedChannel[]>(PATH, signal));
  return (
    <WhenLoaded of={loaded}>
      {(channels) =>
        channels.length === 0
          ? (
            <Empty title="Nobody is told when something breaks">
              Add a channel to hear of a lost machine, a crash loop, a failed backup or a filling
              disk.
            </Empty>
          )
          : (
            <>
              <Table caption="Channels" head={["Name", "Kind", "State", "Last message", ""]}>
                {channels.map((channel) => <Row key={channel.ID} {...channel} />)}
              </Table>
              {channels.every(({ Kind }) => Kind !== "ping") && (
                <p class="soft">
                  A dead cluster sends nothing. Add a regular ping, so that an outside service
                  notices.
                </p>
              )}
            </>
          )}
    </WhenLoaded>
  );
}

function Row({ Name, Kind, State, Problem, SentAt, Waiting }: ListedChannel) {
  const [error, setError] = useState("");
  useNow();
  const test = () =>
    send("POST", `${PATH}/${Name}/test`).then(() => "", ({ message }) => message).then(setError);
  return (
    <tr>
      <td>{Name}</td>
      <td>{FORMS[Kind].title}</td>
      <td aria-live="polite">
        <Dot tone={TONES[State]} label={State} />
        {State === "fails" && <div>{Problem}</div>}
        {error && <Failure message={error} />}
      </td>
      <td>
        {SentAt ? `${ago(Date.parse(SentAt))} ago` : Kind === "ping" ? "not recorded" : "none"}
        {Waiting > 0 && `; ${Waiting} waiting`}
      </td>
      <td class="actions">
        <button type="button" onClick={() => void test()}>
          Test <span class="hidden-text">{Name}</span>
        </button>
        <button type="button" onClick={() => showPage(`${PAGE}/remove/${Name}`)}>
          Remove… <span class="hidden-text">{Name}</span>
        </button>
      </td>
    </tr>
  );
}

function Add() {
  const [kind, setKind] = useState<ChannelKind>("ntfy");
  const [name, setName] = useState("");
  const [values, setValues] = useState<{ [S in Setting]?: string }>({});
  const [secret, setSecret] = useState("");
  const fields = SETTINGS.flatMap((key) => FORMS[kind][key] ? { key, ...FORMS[kind][key] } : []);
  const empty = fields.find(({ key, optional }) => !optional && !values[key]);
  if (secret) {
    return (
      <OnlyOnce title="Signing secret" secret={secret} onClose={close}>
        The receiver checks signatures with it.
      </OnlyOnce>
    );
  }
  const add = async () => {
    const spec = { Name: name || kind, Kind: kind, ...values };
    setSecret((await send<{ Secret?: string }>("POST", PATH, spec)).Secret ?? "");
  };
  return (
    <Dialog
      title="Add a channel"
      confirm="Add"
      missing={empty ? `Enter the ${empty.label.toLowerCase()}.` : ""}
      keepOpen={kind === "webhook" && !values.Token}
      onClose={close}
      onConfirm={add}
    >
      <label class="field">
        Kind
        <select
          value={kind}
          onChange={({ currentTarget }) => {
            setKind(currentTarget.value as ChannelKind);
            setValues({});
          }}
        >
          {CHANNEL_KINDS.map((one) => <option key={one} value={one}>{FORMS[one].title}</option>)}
        </select>
      </label>
      <Field label="Name" value={name} example={kind} onChange={setName} />
      {fields.map(({ key, label, example, optional }) => (
        <Field
          key={key}
          label={optional ? `${label} (optional)` : label}
          isSecret={key === "Token"}
          value={values[key] ?? ""}
          example={example}
          onChange={(value) => setValues({ ...values, [key]: value })}
        />
      ))}
      <p class="plan">
        {kind === "ping"
          ? "fleet fetches this address every minute. Let the service alert you when that stops."
          : "fleet sends a test message now."} The settings are secret, and are not shown again.
      </p>
    </Dialog>
  );
}
