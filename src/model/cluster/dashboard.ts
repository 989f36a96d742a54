/**
 * The settings, addresses and status of the web dashboard that managers serve after `fleet ui
 * enable`.
 */
import { formatHostPort, parseHostPort } from "../../base/addresses.ts";
import type { Node } from "../nodes/node.ts";
import { clusterOf, type View } from "../view.ts";

export const DASHBOARD_PORT = 2380;

/** Marks the dashboard's answer to an unknown path, so that the command line notices its wrong port. */
export const DASHBOARD_HEADER = "fleet-dashboard";

/** The dashboard's name as a service and as a task in the proxy. It has the form of an id. */
export const DASHBOARD_ID = "dashboard".padEnd(25, "0");

/** For `exposure.ts`: the dashboard is an app of the machine on which the cluster began. */
export const DASHBOARD_APP = { ID: DASHBOARD_ID, Spec: {} };

/** The settings of `fleet ui enable`; undefined while the dashboard is disabled. */
export const dashboardOf = (view: View) => clusterOf(view)?.Web?.Dashboard;

/** The address of a manager, without a port. */
export const managerHost = ({ ManagerAddr, Status }: Node): string =>
  ManagerAddr ? parseHostPort(ManagerAddr, 0).host : Status.Addr ?? "";

export const dashboardUrl = (host: string, port: number): string =>
  `https://${formatHostPort({ host, port })}`;

/** What a manager reports about its dashboard. */
export interface ServedDashboard {
  /** SHA-256 of the certificate in use. */
  readonly Fingerprint?: string;
  /** Why the manager does not serve the dashboard. */
  readonly Problem?: string;
  /** The dashboard of `--ui-addr`, which is independent of the cluster's settings. */
  readonly OwnURL?: string;
}

export interface DashboardStatus {
  readonly Enabled: boolean;
  readonly Domain?: string;
  readonly DomainProblem?: string;
  readonly Managers: readonly ({
    readonly Name: string;
    readonly URL?: string;
    /** Set in place of `URL` if that would be at a public address, where the port is closed. */
    readonly ClosedAt?: string;
  } & ServedDashboard)[];
}
