import { FleetError } from "@/src/base/errors.ts";
import type { Handlers } from "@/src/core/control/feature.ts";
import type { View } from "@/src/model/view.ts";
import type { Channel, ChannelSpec } from "../channel.model.ts";
import { checkSpec } from "./check_spec.ts";

const MAX_CHANNELS = 20;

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
