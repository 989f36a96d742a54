/**
 * A takeover is recorded in a config before it changes anything, so that a later command can finish
 * or undo it. The config is no part of the stack: it must outlive `stack rm`, as volumes do.
 */
import { TAKEOVER_LABEL } from "@/src/model/stacks/compose_labels.ts";
import type { ApiConfig } from "@/src/client/api_types.ts";
import type { ApiClient } from "@/src/client/client.ts";
import { labelled, OldContainer, OldNetwork } from "./compose_project.ts";
import { decode, type Infer, list, map, obj, str } from "@/src/model/json.ts";
import { maybeJson } from "@/src/base/parse_json.ts";
import { FleetError, messageOf } from "@/src/base/errors.ts";

/** A project as Compose had left it. A finished takeover has only `volumes`. */
const Takeover = obj({
  containers: list(OldContainer),
  /** The networks whose names the stack needs. */
  networks: list(OldNetwork),
  /** The anonymous volumes of each service, as `VolumesByPath`. */
  volumes: map(map(str)),
});
export type Takeover = Infer<typeof Takeover>;

export const NO_TAKEOVER: Takeover = { containers: [], networks: [], volumes: {} };

async function records(client: ApiClient, stack: string): Promise<ApiConfig[]> {
  return (await labelled<ApiConfig>(client, "/configs", `${TAKEOVER_LABEL}=${stack}`))
    .filter(({ Spec }) => Spec.Labels?.[TAKEOVER_LABEL] === stack)
    .sort((a, b) => b.Version.Index - a.Version.Index);
}

/** @throws FleetError corrupt */
export async function readTakeover(client: ApiClient, stack: string): Promise<Takeover> {
  const { Data, Name } = (await records(client, stack))[0]?.Spec ?? {};
  if (!Data) return NO_TAKEOVER;
  try {
    return decode(
      Takeover,
      maybeJson(new TextDecoder().decode(Uint8Array.fromBase64(Data))),
      "record",
    );
  } catch (error) {
    throw new FleetError(
      "corrupt",
      `the record of the takeover of ${stack} is damaged (${
        messageOf(error)
      }): note the volumes in "fleet config inspect --pretty ${Name}", then remove that config`,
    );
  }
}

/** Replaces the record. An empty one is not stored. */
export async function writeTakeover(
  client: ApiClient,
  stack: string,
  takeover: Takeover,
): Promise<void> {
  // A record that cannot be read must fail before the takeover changes anything.
  decode(Takeover, takeover, "the project");
  const earlier = await records(client, stack);
  if (takeover.containers.length > 0 || Object.keys(takeover.volumes).length > 0) {
    await client.post("/configs/create", {
      body: {
        Name: `takeover.${crypto.randomUUID().slice(0, 8)}`,
        Labels: { [TAKEOVER_LABEL]: stack },
        Data: new TextEncoder().encode(JSON.stringify(takeover)).toBase64(),
      },
    });
  }
  for (const { ID } of earlier) await client.remove(`/configs/${ID}`);
}
