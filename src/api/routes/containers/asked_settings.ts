/**
 * fleet changes a container that a client creates on a cluster network. Clients such as Ansible
 * compare a container with their request, and replace it if the two differ. So answers show the
 * request's settings, which a label keeps.
 */
import * as v from "valibot";
import { isIP } from "../../../base/addresses.ts";
import { maybeJson } from "../../../base/parse_json.ts";
import { isSameJson } from "../../../base/same_json.ts";
import { ATTACHMENT_LABEL } from "../../../model/networks/network.ts";
import { askedWithoutLabel } from "../../../model/upgrade/old_reports.ts";

const ASKED_LABEL = "io.fleet.asked";

type Labels = Readonly<Record<string, string>>;

/** The fields of `HostConfig` that fleet changes. */
export interface ChangedSettings {
  readonly Dns?: readonly string[] | null | undefined;
  readonly NetworkMode?: string | undefined;
}

/** Any image can bring the label along. It must neither break a client nor hide the host's network. */
const RecordedSettings = v.object({
  Dns: v.array(v.pipe(v.string(), v.check((server) => isIP(server)))),
  NetworkMode: v.optional(v.pipe(v.string(), v.notValue("host"))),
});

/** `given` has the values that the engine got. */
const AskedRecord = v.object({ asked: RecordedSettings, given: RecordedSettings });

export function askedLabel(asked: ChangedSettings, given: ChangedSettings): Labels {
  const record = {
    asked: { Dns: asked.Dns ?? [], NetworkMode: asked.NetworkMode },
    given,
  };
  return { [ASKED_LABEL]: JSON.stringify(record) };
}

export function withoutAddedLabels(labels: Labels): Labels {
  return Object.fromEntries(
    Object.entries(labels).filter(([key]) =>
      key !== ASKED_LABEL && !key.startsWith(ATTACHMENT_LABEL)
    ),
  );
}

/**
 * The request's values for the settings that fleet has changed.
 * @param gateways the gateways of the container's networks
 */
export function askedSettings(
  current: ChangedSettings,
  labels: Labels,
  gateways: readonly string[],
): ChangedSettings {
  const text = labels[ASKED_LABEL];
  if (text === undefined) return askedWithoutLabel(current.Dns, labels, gateways);
  const record = v.safeParse(AskedRecord, maybeJson(text));
  if (!record.success) return {};
  const { asked, given } = record.output;
  // `docker commit` hands the label on to containers with other settings.
  const fields = (["Dns", "NetworkMode"] as const)
    .filter((field) => current[field] !== undefined && isSameJson(current[field], given[field]));
  return Object.fromEntries(fields.map((field) => [field, asked[field]]));
}
