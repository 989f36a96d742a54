import { type ErrorKind, FleetError, kindOf, messageOf } from "../base/errors.ts";
import { withCall } from "./actor.ts";
import type { Backend } from "./backend.ts";

/**
 * Docker's daemon calls its managers by gRPC, so clients see the managers' errors with a gRPC
 * prefix. Scripts match the whole message, so fleet adds the same prefix. fleet's own commands
 * remove it again.
 */
const CODES: Partial<Record<ErrorKind, string>> = {
  invalid: "InvalidArgument",
  "not-found": "NotFound",
  conflict: "AlreadyExists",
  "out-of-sequence": "Unknown",
  forbidden: "PermissionDenied",
  unimplemented: "Unimplemented",
  internal: "Unknown",
};

/**
 * Wraps `backend` so that errors from its `call` method get the gRPC prefix that Docker's clients
 * expect.
 */
export function inManagersWords(backend: Backend): Backend {
  return withCall(
    backend,
    (method, args, signal, actor) => backend.call(method, args, signal, actor).catch(withCode),
  );
}

function withCode(error: unknown): never {
  const code = error instanceof FleetError ? CODES[kindOf(error)] : undefined;
  if (code === undefined || messageOf(error).includes("rpc error: ")) throw error;
  const message = `rpc error: code = ${code} desc = ${messageOf(error)}`;
  throw new FleetError(kindOf(error), message, { cause: error });
}
