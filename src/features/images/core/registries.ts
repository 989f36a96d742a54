import { FleetError } from "@/src/base/errors.ts";
import { timeText } from "@/src/model/meta.ts";
import { isHelperName, registryNamed } from "../model/logins.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { findCluster } from "@/src/core/control/lookup.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";

const MAX_LOGINS = 100;
const HOST = /^[a-z0-9.-]+(:\d{1,5})?$/;

/**
 * Stores the cluster's login for a registry, replacing any previous login.
 * @throws FleetError invalid, conflict
 */
export function logIn(
  { tx, nowMs }: ControlContext,
  { login }: ControlArgs<"registry.login">,
): null {
  const Server = registryNamed(login.Server);
  if (!HOST.test(Server)) {
    throw new FleetError("invalid", `"${login.Server}" is not a registry: write HOST or HOST:PORT`);
  }
  if (login.Helper !== undefined && !isHelperName(login.Helper)) {
    throw new FleetError(
      "invalid",
      `"${login.Helper}" is not a credential helper: write NAME of a program docker-credential-NAME`,
    );
  }
  if (login.Helper === undefined && !(login.Username && login.Password)) {
    throw new FleetError("invalid", "a login needs a user name and a password, or a helper");
  }
  const cluster = findCluster(tx);
  const others = (cluster.RegistryLogins ?? []).filter((other) => other.Server !== Server);
  if (others.length >= MAX_LOGINS) {
    throw new FleetError("conflict", `the cluster has ${MAX_LOGINS} registry logins already`);
  }
  const stored = { ...login, Server, CreatedAt: timeText(nowMs) };
  tx.update("cluster", { ...cluster, RegistryLogins: [...others, stored] });
  return null;
}

/** @throws FleetError not-found */
export function logOut({ tx }: ControlContext, args: ControlArgs<"registry.logout">): null {
  const server = registryNamed(args.server);
  const cluster = findCluster(tx);
  const logins = cluster.RegistryLogins ?? [];
  const rest = logins.filter(({ Server }) => Server !== server);
  if (rest.length === logins.length) {
    throw new FleetError("not-found", `the cluster has no login for ${server}`);
  }
  tx.update("cluster", { ...cluster, RegistryLogins: rest });
  return null;
}
