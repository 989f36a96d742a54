/** The kinds of problems that a checkup finds, and the functions that make such a problem. */
import type { Problem } from "@/src/model/problem.ts";
import { withCause } from "@/src/base/errors.ts";

/** Nodes report these themselves, and sooner. A checkup only describes them in more detail. */
const REPORTED_TITLES = {
  "engine-stopped": "Docker Engine is stopped",
  "engine-frozen": "Docker Engine is frozen",
  "engine-half-frozen": "Docker Engine is frozen",
  "node-network": "Networks do not work on a machine",
  "disk-low": "A disk is filling up",
  "disk-full": "A disk is nearly full",
  "unit-outdated": "A machine cannot restore volumes",
  "certificate-unrenewed": "A machine's certificate is not renewed",
} as const;

/** The headings in the dashboard and in notifications. The keys are never renamed. */
const TITLES = {
  ...REPORTED_TITLES,
  "clock-wrong": "A clock is wrong",
  "names-blocked": "Containers cannot resolve names",
  "engine-unfit": "Docker Engine does not suit fleet",
  "program-missing": "A program is missing",
  "kernel-setting": "A kernel lacks a feature",
  "network-drift": "Another program changes network settings",
  "network-hides": "A network hides other addresses",
  "address-lost": "A machine has lost its address",
  "task-unresumed": "A task waits for a manager",
  "images-unstored": "A machine stores no images",
  "certificate-invalid": "A machine's certificate is not valid",
  "upgrade-unfinished": "An upgrade of fleet is not finished",
  "versions-differ": "Machines run several versions of fleet",
  "manager-path": "A machine cannot reach a manager",
  "network-path": "Containers cannot reach another machine",
  "node-unchecked": "A machine was not checked",
} as const;

export type CheckupKind = keyof typeof TITLES;

export const isReportedByNode = ({ Kind }: Problem): boolean =>
  Object.hasOwn(REPORTED_TITLES, Kind);

const withSeverity =
  (Severity: Problem["Severity"]) =>
  (Kind: CheckupKind, Subject: string, Sentence: string, WayOut: string): Problem => (
    { Kind, Severity, Title: TITLES[Kind], Subject, Sentence, WayOut }
  );

export const trouble = withSeverity("error");
export const warning = withSeverity("warning");
/** For a state that people may have accepted, or a test that proves little. Nobody is alerted. */
export const notice = withSeverity("notice");

export const uncheckedFirewall = ({ Node, Reason }: { Node: string; Reason: string }): Problem =>
  notice(
    "node-unchecked",
    Node,
    withCause("the firewall rules are not checked", Reason),
    `if this lasts, read the agent's log on ${Node}`,
  );
