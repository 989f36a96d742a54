/** The control methods of channels, and the check of a channel's settings. */
import { FleetError } from "@/src/base/errors.ts";
import type { Handlers } from "@/src/core/control/feature.ts";
import type { View } from "@/src/model/view.ts";
import type { Channel, ChannelSpec } from "../channel.model.ts";
import { FORMS, SETTINGS } from "../kinds.model.ts";

const MAX_CHANNELS = 20;
const MAX_SETTING_CHARS = 2_000;
const MAILBOX = /^[^\s@<>,;"]+@[^\s@<>,;"]+$/;

interface Methods {
  /** Adds a channel and asks for a test message. `secret` is a webhook's new signing secret. */
  "channel.create": { args: { spec: ChannelSpec }; result: { id: string; secret?: string } };
  "channel.test": { args: { id: string }; result: null };
  "channel.remove": { args: { id: string }; result: null };
}

declare module "@/src/core/control/methods.ts" {
  interface ControlMethods extends Methods {}
}

/** @throws FleetError not-found */
export function findChannel(view: View, nameOrId: string): Channel {
  const found = view.get("channel", nameOrId) ?? view.byName("channel", nameOrId);
  if (found) return found;
  throw new FleetError("not-found", `channel ${nameOrId} not found: fleet notify ls shows all`);
}

export const methods: Handlers<keyof Methods> = {
  "channel.create"({ tx, newId, randomBytes }, { spec }) {
    checkSpec(spec);
    if (tx.byName("channel", spec.Name)) {
      throw new FleetError("conflict", `channel ${spec.Name} exists: choose another name`);
    }
    if (tx.count("channel") >= MAX_CHANNELS) {
      throw new FleetError("conflict", `there are ${MAX_CHANNELS} channels: remove one first`);
    }
    const secret = spec.Kind === "webhook" && !spec.Token && `whsec_${randomBytes(24).toBase64()}`;
    const Spec = secret ? { ...spec, Token: secret } : spec;
    const { ID } = tx.create("channel", { ID: newId(), Spec, Open: [], Outbox: [], Test: newId() });
    return { id: ID, ...(secret ? { secret } : {}) };
  },
  "channel.test"({ tx, newId }, { id }) {
    tx.update("channel", { ...findChannel(tx, id), Test: newId() });
    return null;
  },
  "channel.remove"({ tx }, { id }) {
    tx.remove("channel", findChannel(tx, id).ID);
    return null;
  },
};

export const recipientsOf = ({ To = "" }: ChannelSpec): string[] => To.trim().split(/\s*,\s*/);

/** @throws FleetError invalid; the message quotes no setting, because the audit log keeps it */
function checkSpec(spec: ChannelSpec): void {
  if (!/^[a-z\d][\w.-]{0,62}$/i.test(spec.Name)) {
    throw new FleetError("invalid", "a channel's name has 1 to 63 letters, digits, _ . or -");
  }
  const flaw = formFlaw(spec) ?? addressFlaw(spec) ??
    (spec.Kind === "email" ? mailFlaw(spec) : tokenFlaw(spec));
  if (flaw) throw new FleetError("invalid", `channel ${spec.Name}: ${flaw}`);
}

function formFlaw(spec: ChannelSpec): string | undefined {
  for (const setting of SETTINGS) {
    const field = FORMS[spec.Kind][setting];
    const value = spec[setting] ?? "";
    const label = (field?.label ?? setting).toLowerCase();
    if (value && !field) return `${spec.Kind} has no setting "${label}": leave it out`;
    if (!value && field && !field.optional) return `give the ${label}`;
    if (value.length > MAX_SETTING_CHARS || /\p{Cc}/u.test(value)) {
      return `the ${label} must be one line of at most ${MAX_SETTING_CHARS} characters`;
    }
  }
}

function addressFlaw({ Kind, URL: address }: ChannelSpec): string | undefined {
  if (!address) return undefined;
  const url = URL.parse(address);
  const isValid = url?.hostname && (Kind === "email" ? /^smtps?:/ : /^https?:/).test(url.href) &&
    (Kind !== "ntfy" || /\/[\w-]{1,64}$/.test(url.pathname));
  if (!isValid) return `the address must look like ${FORMS[Kind].URL?.example}`;
  if (Kind === "email" && (url.username || url.password)) {
    return "give the user name and the password separately, not in the address";
  }
}

function mailFlaw(spec: ChannelSpec): string | undefined {
  if (!spec.User !== !spec.Token) return "give both a user name and a password, or neither";
  if (![spec.From ?? "", ...recipientsOf(spec)].every((one) => MAILBOX.test(one))) {
    return "the sender and each recipient must look like ann@example.com";
  }
}

function tokenFlaw({ Kind, Token = "" }: ChannelSpec): string | undefined {
  if (Kind === "telegram" && !/^\d+:[\w-]+$/.test(Token)) {
    return "the bot token must look like 123456:ABC-DEF";
  }
  if (/[^!-~]/.test(Token)) return "the token must be ASCII without spaces";
}
