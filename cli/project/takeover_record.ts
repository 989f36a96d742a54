/**
 * A takeover is recorded in a config before it changes anything, so that a later command can finish
 * or undo it. The config is no part of the stack: it must outlive `stack rm`, as volumes do.
 */
import type { VolumesByPath } from "../../src/core/stack/unnamed_volumes.ts";
import { TAKEOVER_LABEL } from "../../src/model/compose_labels.ts";
import type { ApiConfig } from "../../src/client/api_types.ts";
import type { ApiClient } from "../../src/client/client.ts";
import { labelled } from "./compose_project.ts";
import type { OldContainer, OldNetwork } from "./compose_project.ts";

/** A project as Compose had left it. A finished takeover has only `volumes`. */
export interface Takeover {
  readonly containers: readonly OldContainer[];
  /** The networks whose names the stack needs. */
  readonly networks: readonly OldNetwork[];
  /** The anonymous volumes of each service. */
  readonly volumes: Readonly<Record<string, VolumesByPath>>;
}

export const NO_TAKEOVER: Takeover = { containers: [], networks: [], volumes: {} };

async function records(client: ApiClient, stack: string): Promise<ApiConfig[]> {
  return (await labelled<ApiConfig>(client, "/configs", `${TAKEOVER_LABEL}=${stack}`))
    .filter(({ Spec }) => Spec.Labels?.[TAKEOVER_LABEL] === stack)
    .sort((a, b) => b.Version.Index - a.Version.Index);
}

export async function readTakeover(client: ApiClient, stack: string): Promise<Takeover> {
  const data = (await records(client, stack))[0]?.Spec.Data;
  if (!data) return NO_TAKEOVER;
  return JSON.parse(
    new TextDecoder().decode(Uint8Array.from(atob(data), (sign) => sign.charCodeAt(0))),
  );
}

/** Replaces the record. An empty one is not stored. */
export async function writeTakeover(
  client: ApiClient,
  stack: string,
  takeover: Takeover,
): Promise<void> {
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
