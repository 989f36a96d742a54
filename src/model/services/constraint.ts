/**
 * Placement constraints, such as `node.labels.disk==ssd`, which limit the nodes that a service's
 * tasks may run on. This file parses them, tests nodes, and explains a mismatch.
 */
import { inRange } from "../../base/address_range.ts";
import { FleetError } from "../../base/errors.ts";
import { isIP } from "../../base/addresses.ts";
import { ownValue } from "../../base/own_value.ts";
import type { Node } from "../nodes/node.ts";

/** One placement constraint: `key==value` or `key!=value`. */
export interface Constraint {
  readonly key: string;
  readonly equal: boolean;
  readonly value: string;
}

const KEY = /^[a-z_][a-z0-9\-_.]+$/i;
const VALUE = /^[a-z0-9:\-_\s.*()?+[\]\\^$|/]+$/i;

/**
 * Parses SwarmKit's constraint language.
 * @throws FleetError internal (status 500, as in Docker), naming the invalid expression
 */
export function parseConstraints(expressions: readonly string[]): Constraint[] {
  return expressions.map((expression) => {
    const match = /^(.*?)(==|!=)(.*)/s.exec(expression);
    if (!match) {
      throw new FleetError(
        "internal",
        `constraint expected one operator from ==, !=: "${expression}"`,
      );
    }
    const [, key = "", operator, value = ""] = match.map((part) => part.trim());
    if (!KEY.test(key)) {
      throw new FleetError("internal", `key '${key}' is invalid in constraint "${expression}"`);
    }
    if (!VALUE.test(value)) {
      throw new FleetError("internal", `value '${value}' is invalid in constraint "${expression}"`);
    }
    return { key, equal: operator === "==", value };
  });
}

/**
 * Whether a node meets the constraint. Values are compared as text, ignoring case; for `node.ip`,
 * the value can also be a subnet.
 */
export function matches(constraint: Constraint, node: Node): boolean {
  const found = hasValue(constraint, node);
  return found === undefined ? false : found === constraint.equal;
}

/**
 * Whether the node's value for `key` matches `value`, regardless of the constraint's operator.
 * Undefined for an unknown key.
 */
function hasValue({ key, value }: Constraint, node: Node): boolean | undefined {
  const same = (actual: string | undefined) => (actual ?? "").toLowerCase() === value.toLowerCase();
  const folded = key.toLowerCase();
  switch (folded) {
    case "node.id":
      return same(node.ID);
    case "node.hostname":
      return same(node.Description?.Hostname);
    case "node.role":
      return same(node.Role);
    case "node.platform.os":
      return same(node.Description?.Platform?.OS);
    case "node.platform.arch":
      return same(node.Description?.Platform?.Architecture);
    case "node.ip":
      return value.includes("/")
        ? inRange(node.Status.Addr ?? "", value)
        : isIP(value) && same(node.Status.Addr);
  }
  if (folded.startsWith("node.labels.")) {
    return hasLabel(node.Spec.Labels, key.slice("node.labels.".length), value);
  }
  if (folded.startsWith("engine.labels.")) {
    return hasLabel(node.Description?.Engine?.Labels, key.slice("engine.labels.".length), value);
  }
  return undefined;
}

/** True if the label `key` exists and equals `value`, ignoring case. */
function hasLabel(
  labels: Readonly<Record<string, string>> | undefined,
  key: string,
  value: string,
): boolean {
  const found = ownValue(labels, key);
  return found !== undefined && found.toLowerCase() === value.toLowerCase();
}

/**
 * Returns the end of a sentence that explains why nodes fail a constraint, such as
 * `lacks label disk=ssd` or `have node.role=manager`. `count` is the number of those nodes, and
 * selects the singular or plural verb.
 */
export function explainMismatch({ key, equal, value }: Constraint, count: number): string {
  const name = key.replace(/^node\.labels\./i, "label ").replace(
    /^engine\.labels\./i,
    "engine label ",
  );
  const singular = equal ? "lacks" : "has";
  const plural = equal ? "lack" : "have";
  const verb = count === 1 ? singular : plural;
  return `${verb} ${name}=${value}`;
}
