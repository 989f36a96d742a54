import { FleetError } from "@/src/base/errors.ts";
import { printableSentence } from "@/src/base/printable.ts";
import { authorityOf, type Certificate, NO_AUTHORITY } from "../model/certificate.ts";
import { hostName } from "@/src/model/domains/domain.ts";
import { timeText } from "@/src/model/meta.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { findCluster } from "@/src/core/control/lookup.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import type { WebSettings } from "@/src/model/domains/web_settings.ts";
import { checkedProxies } from "./trusted_proxies.ts";

const MAX_SENTENCE = 500;
const MAX_CONFIG = 64 * 1024;
/** Settings that users can change; an empty string removes a setting. */
const SETTINGS = ["Email", "Authority", "AuthorityRoot", "DnsHook", "Config"] as const;

/**
 * Changes the settings for the cluster's domains; omitted settings are unchanged.
 * @throws FleetError invalid
 */
export function updateWeb(
  { tx, nowMs }: ControlContext,
  { settings }: ControlArgs<"web.update">,
): null {
  const { Email, Authority, DnsHook, Config } = settings;
  const refuse = (sentence: string) => {
    throw new FleetError("invalid", sentence);
  };
  if (Email && !/^[^\s@]+@[^\s@]+$/.test(Email)) refuse(`"${Email}" is not a mail address`);
  if (Authority && Authority !== NO_AUTHORITY && !/^https:\/\/[^\s/@]+(\/\S*)?$/.test(Authority)) {
    refuse(
      `"${Authority}" is neither an ACME directory, whose address begins with https://, nor "${NO_AUTHORITY}"`,
    );
  }
  if (DnsHook && !/^\/[^\p{Cc}]+$/u.test(DnsHook)) {
    refuse(
      `"${DnsHook}" is not a full path: write the program's full path, which must be the same on each manager`,
    );
  }
  if (Config && Config.length > MAX_CONFIG) refuse("an addition has at most 64 KiB");
  const cluster = findCluster(tx);
  const next: { -readonly [K in keyof WebSettings]: WebSettings[K] } = { ...cluster.Web };
  for (const key of SETTINGS) {
    if (settings[key] === undefined) continue;
    if (settings[key] === "") delete next[key];
    else next[key] = settings[key];
  }
  if (settings.TrustedProxies?.length) {
    next.TrustedProxies = checkedProxies(settings.TrustedProxies);
  } else if (settings.TrustedProxies) delete next.TrustedProxies;
  tx.update("cluster", { ...cluster, Web: next });
  // Clear failed attempts, because the next attempt may succeed with the new settings. If the CA
  // has changed, also renew the certificates that the old CA issued.
  const isOther = authorityOf(next) !== authorityOf(cluster.Web ?? {});
  for (const record of [...tx.all("certificate")]) {
    const renews = isOther && record.Signer === "public";
    if (record.Problem === undefined && !renews) continue;
    tx.update("certificate", {
      ...withoutFailure(record),
      ...(renews ? { RenewAt: timeText(nowMs) } : {}),
    });
  }
  return null;
}

function withoutFailure(record: Certificate): Certificate {
  const { Problem: _, Failures: __, RetryAt: ___, ...rest } = record;
  return rest;
}

/**
 * Stores keys that the leader has generated: the key for an account at a public CA (`account`), or
 * the root of the cluster's own CA (`root`). If `lost` names a CA, the stored account at that CA is
 * removed.
 */
export function keepWebKeys(
  { tx }: ControlContext,
  { account, root, lost }: ControlArgs<"web.keep">,
): null {
  const cluster = findCluster(tx);
  const Accounts = [
    ...(cluster.Web?.Accounts ?? []).filter(({ Authority }) =>
      Authority !== account?.Authority && Authority !== lost
    ),
    ...(account ? [account] : []),
  ];
  const Web: WebSettings = {
    ...cluster.Web,
    Accounts,
    // Never replace an existing root, even if another leader has generated a new one: users have
    // imported the existing root into their browsers.
    ...(root && !cluster.Web?.RootCert ? { RootCert: root.cert, RootKey: root.key } : {}),
  };
  tx.update("cluster", { ...cluster, Web });
  return null;
}

/** Stores a certificate, either supplied by a user or ordered by the leader. */
export function putCertificate(
  context: ControlContext,
  { name, signer, chain, key, until, renewAt }: ControlArgs<"certificate.put">,
): null {
  const { Problem: _, Failures: __, RetryAt: ___, RenewAt: ____, ...record } = recordOf(
    context,
    name,
  );
  // The leader may have ordered a certificate before the user supplied one. The ordered certificate
  // must not replace the user's certificate.
  if (record.Signer === "own" && signer !== "own") return null;
  store(context, {
    ...record,
    Signer: signer,
    Chain: chain,
    Key: key,
    Until: until,
    ...(renewAt === undefined ? {} : { RenewAt: renewAt }),
  });
  return null;
}

/**
 * @throws FleetError invalid if the certificate has expired, is for another name, or does not match
 * the key
 */
export function bringCertificate(
  context: ControlContext,
  { name, chain, key }: ControlArgs<"certificate.bring">,
): null {
  const host = hostName(name);
  const { untilMs } = context.roots.checkHostChain(chain, key, host);
  const until = timeText(untilMs);
  if (untilMs < context.nowMs) {
    throw new FleetError("invalid", `the certificate was only valid until ${until}`);
  }
  return putCertificate(context, { name: host, signer: "own", chain, key, until });
}

/** Records why a certificate could not be obtained, and when to retry. */
export function recordFailure(
  context: ControlContext,
  { name, problem, pause }: ControlArgs<"certificate.failed">,
): null {
  const { Failures: before = 0, RetryAt: _, ...record } = recordOf(context, name);
  const Failures = pause?.after === "registration" ? 0 : before + (pause ? 1 : 0);
  store(context, {
    ...record,
    ...(Failures > 0 ? { Failures } : {}),
    Problem: printableSentence(problem).slice(0, MAX_SENTENCE),
    ...(pause ? { RetryAt: pause.until } : {}),
  });
  return null;
}

/**
 * Makes the leader replace a certificate immediately. User-supplied certificates are not replaced.
 * @throws FleetError not-found
 */
export function retryCertificate(
  context: ControlContext,
  { name }: ControlArgs<"certificate.retry">,
): null {
  const record = withoutFailure(existing(context, name));
  store(context, { ...record, ...(record.RenewAt ? { RenewAt: timeText(context.nowMs) } : {}) });
  return null;
}

/** Records the renewal time that the CA suggests. */
export function planRenewal(
  context: ControlContext,
  { name, renewAt }: ControlArgs<"certificate.plan">,
): null {
  const record = context.tx.byName("certificate", name);
  if (record) store(context, { ...record, RenewAt: renewAt });
  return null;
}

/**
 * Removes a certificate. If a service still uses the domain, the leader orders a new one.
 * @throws FleetError not-found
 */
export function removeCertificate(
  context: ControlContext,
  { name }: ControlArgs<"certificate.remove">,
): null {
  context.tx.remove("certificate", existing(context, name).ID);
  return null;
}

function existing({ tx }: ControlContext, name: string): Certificate {
  const found = tx.byName("certificate", name);
  if (!found) throw new FleetError("not-found", `there is no certificate for ${name}`);
  return found;
}

type New = Omit<Certificate, "Version" | "CreatedAt" | "UpdatedAt">;

function recordOf({ tx, newId }: ControlContext, name: string): Certificate | New {
  return tx.byName("certificate", name) ?? { ID: newId(), Spec: { Name: hostName(name) } };
}

function store({ tx }: ControlContext, record: Certificate | New): void {
  if ("Version" in record) tx.update("certificate", record);
  else tx.create("certificate", record);
}
