import { FleetError } from "@/src/base/errors.ts";
import type { ClusterSpec } from "@/src/model/cluster/cluster.ts";
import type { ApiNode, ApiSwarm } from "@/src/client/api_types.ts";
import { interruptible } from "../interruptible.ts";
import { progressDisplay } from "../render/progress_display.ts";
import { parseLongDuration } from "../spec/values.ts";
import { postUpdate } from "../post_update.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { addExternalCaFlag, type SettingsFlags, withCaFiles } from "./settings.ts";
import { addJsonFlag, printJson } from "../json_flag.ts";
import { AGAIN, poll } from "../poll.ts";
import { digestOf } from "@/src/base/digest.ts";
import type { ProgressLine } from "../render/progress_state.ts";

/** Maximum number of node names shown on one line. */
const MAX_NAMES = 5;

interface Flags extends SettingsFlags {
  readonly rotate?: boolean;
  readonly caCert?: string;
  readonly caKey?: string;
  readonly detach?: boolean;
  readonly quiet?: boolean;
}

/** Polling interval during a CA rotation, the same as in Docker's client. */
const POLL_MS = 200;

export const verb = defineVerb({
  define: (command) =>
    addExternalCaFlag(
      addJsonFlag(command).flag("--rotate", "Change the root CA")
        .value("--ca-cert <path>", "PEM file of the new root certificate")
        .value("--ca-key <path>", "PEM file of its key")
        .value(
          "--cert-expiry <duration>",
          "Lifetime of node certificates",
          parseLongDuration,
        )
        .flag("-d, --detach", "Do not wait for the nodes' new certificates")
        .flag("-q, --quiet", "Wait, but show no progress"),
    )
      .examples(
        "fleet ca",
        "fleet ca --rotate",
        "fleet ca --rotate --ca-cert ca.pem --ca-key k.pem",
      ),
  async run(context, _args, { format, ...flags }) {
    checkFlags(flags);
    const { client, env } = context;
    const swarm = await client.get<ApiSwarm>("/swarm");
    if (!flags.rotate) return printRoot(context, swarm, format);
    const read = async (path: string | undefined) =>
      path === undefined ? undefined : new TextDecoder().decode(await env.readFile(path, "other"));
    const files = { cert: await read(flags.caCert), key: await read(flags.caKey) };
    const settings = await withCaFiles(flags, (path) => env.readFile(path, "other"));
    await postUpdate(client, { path: "/swarm", read: swarm }, {
      body: { ...swarm.Spec, CAConfig: rotatedConfig(swarm.Spec.CAConfig, settings, files) },
    });
    if (flags.detach) return;
    const finished = await waitForRotation(context, flags.quiet === true || format === "json");
    if (finished) printRoot(context, await client.get<ApiSwarm>("/swarm"), format);
  },
});

function checkFlags(flags: Flags): void {
  const { rotate, detach: _detach, quiet: _quiet, ...others } = flags;
  if (!rotate && Object.keys(others).length > 0) {
    throw new FleetError("invalid", "these flags change the root CA: add --rotate");
  }
  if (flags.externalCa && !flags.caCert) {
    throw new FleetError("invalid", "--external-ca needs --ca-cert, its root certificate");
  }
  if (flags.caKey && !flags.caCert) {
    throw new FleetError("invalid", "--ca-key needs --ca-cert");
  }
  if (flags.caCert && !flags.caKey && !flags.externalCa) {
    throw new FleetError(
      "invalid",
      "--ca-cert needs --ca-key or an --external-ca that signs for it",
    );
  }
}

/**
 * Returns CA settings that start a rotation to the given root certificate, or to a newly generated
 * root if none is given.
 */
export function rotatedConfig(
  now: ClusterSpec["CAConfig"],
  flags: SettingsFlags,
  files: { cert: string | undefined; key: string | undefined },
): NonNullable<ClusterSpec["CAConfig"]> {
  const { SigningCACert: _cert, SigningCAKey: _key, ...rest } = now ?? {};
  return {
    ...rest,
    ...(flags.certExpiry === undefined ? {} : { NodeCertExpiry: flags.certExpiry }),
    ...(flags.externalCa ? { ExternalCAs: flags.externalCa } : {}),
    ...(files.cert === undefined
      ? { ForceRotate: (now?.ForceRotate ?? 0) + 1 }
      : { SigningCACert: files.cert }),
    ...(files.key === undefined ? {} : { SigningCAKey: files.key }),
  };
}

function printRoot({ env, print }: VerbContext, swarm: ApiSwarm, format?: string): void {
  const root = swarm.TLSInfo?.TrustRoot;
  if (!root) throw new FleetError("unavailable", "the cluster has not published its root CA yet");
  if (format === "json") return printJson({ print }, { Certificate: root });
  env.stdout.write(root.endsWith("\n") ? root : `${root}\n`);
}

/**
 * Waits until the rotation has finished. Returns false after Ctrl-C, which ends the wait but not
 * the rotation.
 */
async function waitForRotation(context: VerbContext, quiet: boolean): Promise<boolean> {
  const { client, env } = context;
  const display = quiet ? undefined : progressDisplay(env.stdout);
  const finished = await interruptible(
    env,
    (signal) =>
      poll(env, { everyMs: POLL_MS, signal }, async () => {
        const [swarm, nodes] = await Promise.all([
          client.get<ApiSwarm>("/swarm"),
          client.get<ApiNode[]>("/nodes"),
        ]);
        display?.show(await rotationLines(swarm, nodes));
        return swarm.RootRotationInProgress ? AGAIN : true;
      }),
  );
  if (finished) return true;
  context.print("Operation continuing in background.");
  context.print("Use `fleet node ls --format '{{.Hostname}} {{.TLSStatus}}'` to check progress.");
  return false;
}

/** Progress of a root CA rotation, one line per stage, as in Docker's client. */
export async function rotationLines(
  swarm: ApiSwarm,
  nodes: readonly ApiNode[],
): Promise<ProgressLine[]> {
  const root = swarm.TLSInfo?.TrustRoot ?? "";
  const behind = nodes.filter(({ Description }) =>
    Description?.TLSInfo?.CertIssuerPublicKey !== swarm.TLSInfo?.CertIssuerPublicKey ||
    Description?.TLSInfo?.CertIssuerSubject !== swarm.TLSInfo?.CertIssuerSubject
  );
  // During a rotation, all nodes still report the old root. So no node counts as trusting the new
  // root until the rotation ends.
  const trusted = swarm.RootRotationInProgress
    ? 0
    : nodes.filter((node) => node.Description?.TLSInfo?.TrustRoot === root).length;
  const line = (id: string, count: number): ProgressLine => ({
    id,
    text: `${count}/${nodes.length} nodes`,
    step: count,
    steps: nodes.length,
  });
  return [
    { id: "desired root digest", text: await digestOf(root) },
    line("rotated TLS certificates", nodes.length - behind.length),
    line("rotated CA certificates", trusted),
    // Always include this line: the display is redrawn in place, so its height must not change.
    { id: "waiting for", text: behind.length > 0 ? namesOf(behind) : "none" },
  ];
}

/**
 * Lists node names, adding the state of any node that is not ready. Such a node blocks the rotation
 * until it comes back or is removed.
 */
function namesOf(nodes: readonly ApiNode[]): string {
  const names = nodes.map(({ ID, Spec, Description, Status }) =>
    (Spec?.Name || Description?.Hostname || ID) +
    (Status?.State === "ready" ? "" : ` (${Status?.State})`)
  ).sort();
  const more = names.length - MAX_NAMES;
  return names.slice(0, MAX_NAMES).join(", ") + (more > 0 ? ` and ${more} more` : "");
}
