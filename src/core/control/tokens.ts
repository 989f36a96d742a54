import { base36 } from "../../base/ids.ts";
import { FleetError } from "../../base/errors.ts";
import type { IssuedToken } from "../../model/cluster/cluster.ts";
import { timeText } from "../../model/meta.ts";
import { SECRET_LENGTH } from "../pki/join_token.ts";
import type { ControlContext } from "./context.ts";
import { findCluster } from "./lookup.ts";
import type { ControlArgs, ControlResult } from "./methods.ts";
import { checkMeshLabel } from "./node_mesh.ts";

/** The maximum number of issued tokens, not counting expired or used-up ones. */
const MAX_TOKENS = 1_000;
const MAX_USES = 1_000_000;

/**
 * Creates a join token, which can be limited by time and by number of uses. Drops expired and
 * used-up tokens.
 * @throws FleetError invalid, conflict
 */
export function createToken(
  { tx, newId, randomBytes, nowMs }: ControlContext,
  { role, ttlMs, uses, labels }: ControlArgs<"token.create">,
): ControlResult<"token.create"> {
  if (ttlMs !== undefined && !(ttlMs > 0)) {
    throw new FleetError("invalid", "--ttl: the time must be more than 0");
  }
  if (uses !== undefined && !(Number.isInteger(uses) && uses >= 1 && uses <= MAX_USES)) {
    throw new FleetError("invalid", `--uses: a whole number from 1 to ${MAX_USES}`);
  }
  checkMeshLabel(labels);
  const cluster = findCluster(tx);
  const live = (cluster.IssuedTokens ?? []).filter((token) => isLive(token, nowMs));
  if (live.length >= MAX_TOKENS) {
    throw new FleetError(
      "conflict",
      `there are ${MAX_TOKENS} tokens already; revoke some with fleet token revoke`,
    );
  }
  // All join tokens begin with the digest of the root certificate, so copy that prefix from the
  // cluster's worker token.
  const { Worker } = cluster.RootCA.JoinTokens;
  const secret = base36(randomBytes(16), SECRET_LENGTH);
  const token: IssuedToken = {
    ID: newId(),
    Role: role,
    Secret: `${Worker.slice(0, Worker.lastIndexOf("-"))}-${secret}`,
    CreatedAt: timeText(nowMs),
    ...(ttlMs === undefined ? {} : { ExpiresAt: timeText(nowMs + ttlMs) }),
    ...(uses === undefined ? {} : { UsesLeft: uses }),
    ...(Object.keys(labels).length > 0 ? { NodeLabels: labels } : {}),
  };
  tx.update("cluster", { ...cluster, IssuedTokens: [...live, token] });
  return { id: token.ID, token: token.Secret };
}

/**
 * Revokes a token by its id or a unique prefix of it.
 * @throws FleetError not-found, invalid when the prefix is ambiguous
 */
export function revokeToken({ tx }: ControlContext, args: ControlArgs<"token.revoke">): null {
  const cluster = findCluster(tx);
  const tokens = cluster.IssuedTokens ?? [];
  const found = tokens.filter(({ ID }) => args.id !== "" && ID.startsWith(args.id));
  if (found.length === 0) throw new FleetError("not-found", `token ${args.id} not found`);
  if (found.length > 1) {
    throw new FleetError(
      "invalid",
      `token ${args.id} is ambiguous (${found.length} matches found)`,
    );
  }
  tx.update("cluster", {
    ...cluster,
    IssuedTokens: tokens.filter((token) => token !== found[0]),
  });
  return null;
}

/** Whether a node can still join with a token. */
function isLive({ ExpiresAt, UsesLeft }: IssuedToken, nowMs: number): boolean {
  return UsesLeft !== 0 && (ExpiresAt === undefined || Date.parse(ExpiresAt) > nowMs);
}
