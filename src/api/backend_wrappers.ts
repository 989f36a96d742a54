/** Wraps a backend, to name the person behind its calls and to word its errors as Docker does. */
import type { Backend } from "./backend.ts";
import { type ErrorKind, FleetError, kindOf, messageOf } from "../base/errors.ts";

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
 * Wraps `backend` so that every call is attributed to `actor`. `actor` is the user's name as the
 * audit log shows it, such as `root (uid 0)`, `certificate alice` or
 * `root (uid 0) via dashboard`.
 */
export function asActor(backend: Backend, actor: string): Backend {
  return withCall(
    backend,
    (method, args, signal) => backend.call(method, args, signal, actor),
  );
}

/** Returns `backend` with its `call` replaced. */
export function withCall(backend: Backend, call: Backend["call"]): Backend {
  return withMethods(backend, { call });
}

/** Returns `backend` with some of its methods replaced. */
export function withMethods(backend: Backend, methods: Partial<Backend>): Backend {
  const bound = new Map<PropertyKey, unknown>();
  return new Proxy(backend, {
    get(target, key) {
      if (Object.hasOwn(methods, key)) return methods[key as keyof Backend];
      const value = Reflect.get(target, key, target) as unknown;
      if (typeof value !== "function") return value;
      let method = bound.get(key);
      // Bind methods to `target`: they use private fields, which are not accessible through a
      // proxy.
      if (!method) bound.set(key, method = value.bind(target));
      return method;
    },
  });
}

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
